package child

import (
	"errors"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// A process that /proc does not list has not necessarily ended. With hidepid, /proc hides a step
// that runs under sudo. So the kernel says which children are left, and /proc only describes them.

// hasOwnProc reports whether /proc is mounted, and shows this process's PID namespace.
func hasOwnProc() bool {
	self, _ := os.Readlink("/proc/self")
	return self == strconv.Itoa(os.Getpid())
}

// listChildren returns this process's children, including zombies and those that /proc hides. ok is
// false if the kernel does not list them.
func listChildren() (pids []int, ok bool) {
	// A glob would also list each thread's directory, for which the kernel creates many inodes.
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil || !hasOwnProc() {
		return nil, false
	}
	for _, thread := range threads {
		children, err := os.ReadFile("/proc/self/task/" + thread.Name() + "/children")
		if err != nil {
			return nil, false // not every kernel has these files
		}
		for child := range strings.FieldsSeq(string(children)) {
			pid, _ := strconv.Atoi(child)
			pids = append(pids, pid)
		}
	}
	return pids, true
}

// askKernel describes this process or one of its children, as far as system calls can.
func askKernel(pid int) (r processInfo, exists bool) {
	session, noSession := unix.Getsid(pid)
	group, noGroup := unix.Getpgid(pid)
	r = processInfo{pid: pid, parent: os.Getpid(), group: group, session: session}
	if pid == os.Getpid() {
		r.parent = os.Getppid()
	} else {
		r.zombie = !hasLiveChild(unix.P_PID, pid)
	}
	return r, noSession == nil && noGroup == nil
}

// hasLiveChild reports whether a pid or a process group has a child of this process that has not
// ended. Without WEXITED, waitid does not count zombies.
func hasLiveChild(kind, id int) bool {
	err := unix.Waitid(kind, id, new(unix.Siginfo), unix.WSTOPPED|unix.WALL|unix.WNOHANG|unix.WNOWAIT, nil)
	return !errors.Is(err, unix.ECHILD)
}

// table returns all processes, including zombies and the hidden orphans of the command.
func (p *process) table() map[int]processInfo {
	if p.scan != nil {
		return p.scan()
	}
	children, isListed := listChildren() // first, so that only a hidden one is missing from the scan
	all := processesAndZombies()
	for _, pid := range append(children, os.Getpid()) {
		if _, isShown := all[pid]; !isShown && pid != p.pid && !p.killer.is(pid) {
			if r, exists := askKernel(pid); exists {
				all[pid] = r
			}
		}
	}
	if !isListed && p.hasEnded() && !showsMember(all, p.pid) && hasLiveChild(unix.P_PGID, p.pid) {
		// The group stands for its unknown members, under the number by which kill(2) knows it.
		all[-p.pid] = processInfo{pid: -p.pid, parent: os.Getpid(), group: p.pid, session: all[os.Getpid()].session}
	}
	return all
}

func showsMember(all map[int]processInfo, group int) bool {
	for _, r := range all {
		if r.group == group && !r.zombie {
			return true
		}
	}
	return false
}

// ownChildren returns the children that this process has before it starts a command. A shell might
// have started them and then exec'd the runner.
func ownChildren() map[int]bool {
	// Reading all of /proc takes milliseconds, and usually there is no child to find.
	const anyChild = unix.WEXITED | unix.WALL | unix.WNOHANG | unix.WNOWAIT
	if err := unix.Waitid(unix.P_ALL, 0, new(unix.Siginfo), anyChild, nil); errors.Is(err, unix.ECHILD) {
		return nil
	}
	others := map[int]bool{}
	listed, _ := listChildren()
	for _, pid := range listed {
		others[pid] = true
	}
	for _, r := range processesAndZombies() {
		if r.parent == os.Getpid() {
			others[r.pid] = true
		}
	}
	return others
}
