package child

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// mightHaveOrphans reports false if the command, which has ended, has certainly left no process
// behind. That is the usual case, and a scan of /proc would delay every release.
func (p *process) mightHaveOrphans() bool {
	if p.scan != nil {
		return true
	}
	children, isListed := listChildren()
	return !isListed || slices.ContainsFunc(children, p.isOrphan)
}

// isOrphan reports whether a child of the runner can have come from the command.
func (p *process) isOrphan(child int) bool {
	return child != p.pid && !p.killer.is(child) && !p.otherChildren[child]
}

// background returns the processes that keep the lock after the command has exited, oldest first:
// its descendants that have not left its session. Each stands for its own descendants. background
// spares the other orphans from signals. reaped reports that a process has ended since the last
// call, whose children this scan might have missed.
//
// Every call decides anew, and notes no session: a daemon looks like any other process until it has
// detached.
func (p *process) background() (running []processInfo, reaped bool) {
	all := p.table()
	self := all[os.Getpid()]
	// The runner's own group has what a shell had started before it exec'd the runner.
	isStep := func(r processInfo) bool { return r.session == self.session && r.group != self.group }
	p.spared = map[processID]bool{}
	for _, r := range all {
		if r.parent != os.Getpid() {
			// A daemon can have started this process before it detached: as its logger in
			// "setsid server > >(logger) &", or as a step in "(step & exec setsid server) &".
			if isStep(r) && !r.zombie && hasDetachedFrom(all[r.parent], r) && p.comesFromOrphan(r, all) {
				if inputPipe(r) == "" {
					running = append(running, r)
				} else {
					p.spared[r.id()] = true // the daemon can be another user's, whose descriptors are hidden
				}
			}
			continue
		}
		keepsLock := p.isOrphan(r.pid) && isStep(r)
		switch {
		case r.pid == p.pid, p.killer.is(r.pid):
		case r.zombie:
			_, _ = unix.Wait4(r.pid, nil, unix.WNOHANG, nil) // reapOrphans cannot get past the command
			reaped = reaped || keepsLock
		case keepsLock:
			running = append(running, r)
		default:
			p.spared[r.id()] = true
		}
	}
	running = p.spareReaders(running, all)
	if len(running) > 0 {
		for id := range p.spared {
			p.killer.spare(id)
		}
	}
	return parentsFirst(running), reaped
}

// hasDetachedFrom reports whether a parent has left the session in which it started its child.
func hasDetachedFrom(parent, child processInfo) bool {
	return parent.pid != 0 && parent.session == parent.pid && child.session != parent.pid && child.session != child.pid
}

// comesFromOrphan reports whether a process descends from an orphan of the command.
func (p *process) comesFromOrphan(r processInfo, all map[int]processInfo) bool {
	for i := 0; r.pid != 0 && i < len(all); i++ {
		if r.parent == os.Getpid() {
			return p.isOrphan(r.pid)
		}
		r = all[r.parent]
	}
	return false
}

// spareReaders spares the orphans whose standard input is a pipe from a spared process, and returns
// the others. They cannot end before that process does. One example is the tee that logs a script's
// output, and so that of its server. Another is the ProxyJump of ssh's ControlPersist master.
func (p *process) spareReaders(orphans []processInfo, all map[int]processInfo) []processInfo {
	for before := 0; len(p.spared) > before; { // a reader can feed another
		before = len(p.spared)
		orphans = slices.DeleteFunc(orphans, func(r processInfo) bool {
			input := inputPipe(r)
			if input == "" {
				return false
			}
			for _, writer := range all {
				if p.isSpared(writer, all) && writesTo(writer.pid, input) {
					p.spared[r.id()] = true
					return true
				}
			}
			return false
		})
	}
	return orphans
}

// inputPipe names the pipe that is a process's standard input, or returns "".
func inputPipe(r processInfo) string {
	if input, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/0", r.pid)); strings.HasPrefix(input, "pipe:") {
		return input
	}
	return ""
}

// writesTo reports whether a process has a pipe open for writing.
func writesTo(pid int, pipe string) bool {
	dir := fmt.Sprintf("/proc/%d/fd/", pid)
	descriptors, _ := os.ReadDir(dir)
	return slices.ContainsFunc(descriptors, func(fd os.DirEntry) bool {
		link := dir + fd.Name()
		if target, _ := os.Readlink(link); target != pipe {
			return false
		}
		info, err := os.Lstat(link) // the link's permissions show the descriptor's mode
		return err == nil && info.Mode()&unix.S_IWUSR != 0
	})
}

func (p *process) isSpared(r processInfo, all map[int]processInfo) bool {
	return descendsFrom(p.spared, r, all)
}

// descendsFrom reports whether a process or one of its ancestors is among some. A daemon does not
// count as the ancestor of what it had started before it detached.
func descendsFrom(some map[processID]bool, r processInfo, all map[int]processInfo) bool {
	for i := 0; len(some) > 0 && r.pid != 0 && i < len(all); i++ {
		if some[r.id()] {
			return true
		}
		if hasDetachedFrom(all[r.parent], r) {
			break
		}
		r = all[r.parent]
	}
	return false
}

// signal is kill(2), except that it leaves out a group's spared processes.
func (p *process) signal(to int, sig unix.Signal) error {
	if to > 0 || len(p.spared) == 0 {
		return p.send(to, sig)
	}
	all := p.table()
	var members []int
	isShared := false
	for _, r := range all {
		switch {
		case r.group != -to:
		case p.isSpared(r, all):
			isShared = true
		default:
			members = append(members, r.pid)
		}
	}
	if !isShared {
		return p.send(to, sig) // which also reaches a process that was forked since the scan
	}
	for _, pid := range members {
		_ = p.send(pid, sig) // killAll finds those that this user cannot signal
	}
	return nil
}

// IsContainerMain reports whether this process's exit ends a container, and so all processes in it.
func IsContainerMain() bool {
	if os.Getppid() != 1 {
		return os.Getpid() == 1
	}
	name, _ := os.ReadFile("/proc/1/comm")
	return slices.Contains([]string{"tini", "docker-init", "dumb-init", "catatonit"}, strings.TrimSpace(string(name)))
}
