package child

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// mightHaveOrphans reports false if the command, which has ended, has certainly left no process
// behind. That is the usual case, and a scan of /proc would delay every release.
func (p *process) mightHaveOrphans() bool {
	if p.scan != nil {
		return true
	}
	// A glob would also list each thread's directory, for which the kernel creates many inodes.
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return true
	}
	for _, thread := range threads {
		children, err := os.ReadFile("/proc/self/task/" + thread.Name() + "/children")
		if err != nil {
			return true // not every kernel has these files
		}
		for child := range strings.FieldsSeq(string(children)) {
			if pid, _ := strconv.Atoi(child); pid != p.pid && !p.killer.is(pid) && !p.otherChildren[pid] {
				return true
			}
		}
	}
	return false
}

// background returns the orphans that keep the lock after the command has exited, oldest first, and
// spares the other orphans from signals. Each stands for its descendants. reaped reports that one
// has ended since the last call, whose children this scan might have missed.
//
// Every call decides anew, and notes no session: a daemon looks like any other process until it has
// detached, and some programs ignore SIGHUP only for a moment.
func (p *process) background() (running []processInfo, reaped bool) {
	all := p.table()
	self := all[os.Getpid()]
	p.spared = map[processID]bool{}
	for _, r := range all {
		if r.parent != os.Getpid() || r.pid == p.pid || p.killer.is(r.pid) {
			continue
		}
		// The runner's own group has what a shell had started before it exec'd the runner.
		isUnrelated := p.otherChildren[r.pid] || r.group == self.group
		mayOutlive := isUnrelated || r.session != self.session || isUnderNohup(r, all)
		switch {
		case r.zombie:
			_, _ = unix.Wait4(r.pid, nil, unix.WNOHANG, nil) // reapOrphans cannot get past the command
			reaped = reaped || !mayOutlive
		case mayOutlive:
			p.spared[r.id()] = true
		default:
			running = append(running, r)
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

// spareReaders spares the orphans whose standard input is a pipe from a spared process, and returns
// the others. They cannot end before that process does. One example is the tee that logs a script's
// output, and so that of its server. Another is the ProxyJump of ssh's ControlPersist master.
func (p *process) spareReaders(orphans []processInfo, all map[int]processInfo) []processInfo {
	for before := 0; len(p.spared) > before; { // a reader can feed another
		before = len(p.spared)
		orphans = slices.DeleteFunc(orphans, func(r processInfo) bool {
			input, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/0", r.pid))
			if !strings.HasPrefix(input, "pipe:") {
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

// descendsFrom reports whether a process or one of its ancestors is among some.
func descendsFrom(some map[processID]bool, r processInfo, all map[int]processInfo) bool {
	for i := 0; len(some) > 0 && r.pid != 0 && i < len(all); i++ {
		if some[r.id()] {
			return true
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
