//go:build linux

package testbed

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/volume"
)

// A Node is one cluster member, across restarts.
type Node struct {
	*launcher.Node
	disk    disk
	volume  *volume.Volume // the same disk; nil in a rootless rig
	log     *os.File
	reader  logReader // copies standard error to log
	Journal string    // file with its state hash at each index
	// proxy, if not nil, makes the node reachable at its address until stop is called.
	proxy func() (stop func(), err error)

	mu         sync.Mutex // guards Program and the fields below, and orders starts and signals
	extraFlags []string   // flags for the next start
	joins      bool       // its disk was wiped, so it joins the existing cluster
}

func newNode(server *launcher.Node, log *os.File) *Node {
	n := &Node{Node: server, log: log}
	n.Redirect = n.prepare
	return n
}

// setExtraFlags sets additional flags, which apply from the node's next start.
func (n *Node) setExtraFlags(flags ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.extraFlags = flags
}

// start starts the node unless it is running.
func (n *Node) start() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.Running() {
		return nil
	}
	flags := slices.Clone(n.extraFlags)
	if n.joins {
		flags = append(flags, "--bootstrap-expect", "0")
	}
	started := make(chan error)
	go func() {
		runtime.LockOSThread() // the node is tethered to this thread, which no other goroutine may end
		defer runtime.UnlockOSThread()
		err := n.Start(flags...)
		process := n.Latest()
		started <- err
		if err == nil {
			<-process.Exited()
		}
	}()
	return <-started
}

// prepare sets up a process that is about to start. Its proxy lasts only as long as it does,
// because followers recognize a dead leader by refused connections.
func (n *Node) prepare(cmd *exec.Cmd) (atExit func(), err error) {
	cmd.Env = withoutHostSettings()
	cmd.SysProcAttr = tether()
	endLog, err := n.redirect(cmd)
	if err != nil || n.proxy == nil {
		return endLog, err
	}
	stopProxy, err := n.proxy()
	if err != nil {
		endLog()
		return nil, err
	}
	return func() {
		stopProxy()
		endLog()
	}, nil
}

// redirect sends a process's output to the node's log, between marks for its start and its exit.
func (n *Node) redirect(cmd *exec.Cmd) (atExit func(), err error) {
	copied, err := n.reader.read(cmd, n.log)
	if err != nil {
		return nil, err
	}
	cmd.Stdout = stdoutWriter{n.log}
	writeMark(n.log, startMark)
	return func() {
		_ = cmd.Stderr.(io.Closer).Close()
		select {
		case <-copied:
		case <-time.After(cmd.WaitDelay): // reading is stopped, or a child holds the pipe open
		}
		writeMark(n.log, endMark)
	}, nil
}

// pid returns the process ID, or 0 if the node is not running.
func (n *Node) pid() int {
	if !n.Running() {
		return 0
	}
	return n.Latest().PID()
}

// signal sends a signal. The channel is closed when the process exits.
func (n *Node) signal(s syscall.Signal) (exited <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.Running() {
		none := make(chan struct{})
		close(none)
		return none
	}
	n.Signal(s)
	return n.Latest().Exited()
}

// awaitExit waits for the process to exit, and kills it after timeout.
func (n *Node) awaitExit(exited <-chan struct{}, timeout time.Duration) {
	if n.Paused() {
		timeout = 0 // a paused process does not react
	}
	select {
	case <-exited:
	case <-time.After(timeout):
		<-n.signal(syscall.SIGKILL)
	}
}

// stop sends a signal and waits for the process to exit, killing it after timeout.
func (n *Node) stop(s syscall.Signal, timeout time.Duration) { n.awaitExit(n.signal(s), timeout) }

// awaitOpened waits until the node has opened its data directory or exited. A process that has just
// started might still reject the directory.
func (n *Node) awaitOpened(timeout time.Duration) {
	for end := time.Now().Add(timeout); n.Running() && !n.opened() && time.Now().Before(end); {
		time.Sleep(20 * time.Millisecond)
	}
}

// opened reports whether the log shows that the latest process opened its data directory.
func (n *Node) opened() bool {
	log, err := os.ReadFile(n.log.Name())
	return err == nil &&
		bytes.Contains(log[max(0, bytes.LastIndex(log, []byte(markPrefix+startMark+" "))):], []byte("msg=started "))
}

// kill sends SIGKILL and waits for the process to exit.
func (n *Node) kill() { n.stop(syscall.SIGKILL, time.Minute) }
