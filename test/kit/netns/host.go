package netns

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"
)

// A Host is a network namespace with one address. Its processes are all processes in that
// namespace, including those that have left their process group, as PostgreSQL's do.
type Host struct {
	Address netip.Addr

	namespace *os.File // nil on a loopback network
	device    *os.File // the TUN device

	// entering is held during Enter. A child that is stopped between fork and exec would block the
	// thread that starts it.
	entering sync.Mutex
}

// Path returns a path by which other processes can open the namespace, until the network is closed.
func (h *Host) Path() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), h.namespace.Fd()) }

// Command returns the command line that runs args on the host, without an intermediate process.
func (h *Host) Command(args ...string) []string {
	if h.namespace == nil {
		return slices.Clip(args)
	}
	return slices.Clip(append([]string{"nsenter", "--net=" + h.Path()}, args...))
}

// Pause stops the host's processes with SIGSTOP. Its kernel still acknowledges packets.
func (h *Host) Pause() {
	h.signal(signalStop)
	h.signal(signalStop) // for children that were forked during the first pass
}

// Resume continues the host's processes.
func (h *Host) Resume() { h.signal(signalContinue) }

// Kill kills the host's processes, and waits until they have exited.
func (h *Host) Kill() {
	h.signal(signalStop) // or a supervisor could react to the death of its child
	for h.signal(os.Kill) > 0 {
		time.Sleep(5 * time.Millisecond)
	}
}

// signal sends a signal to the host's processes, and returns their number.
func (h *Host) signal(s os.Signal) (count int) {
	h.entering.Lock()
	defer h.entering.Unlock()
	own, err := h.namespace.Stat()
	if err != nil {
		return 0 // the network is closed
	}
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid == os.Getpid() {
			continue
		}
		if namespace, err := os.Stat("/proc/" + e.Name() + "/ns/net"); err != nil || !os.SameFile(own, namespace) {
			continue
		}
		if p, err := os.FindProcess(pid); err == nil {
			_ = p.Signal(s) // fails if it has exited
			_ = p.Release()
			count++
		}
	}
	return count
}
