package child

import (
	"cmp"
	"errors"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// descendants returns the command's live processes: this process's descendants, except daemons.
func (p *process) descendants() []processInfo {
	live, _ := p.search()
	return live
}

// search returns the command's live processes and its zombies.
//
// It can miss a process that was forked during the scan by a parent that then exited. That parent
// remains a zombie until the runner reaps it, so a later scan notices.
func (p *process) search() (live, zombies []processInfo) {
	all, self := p.table(), os.Getpid()
	for _, r := range all {
		// If a parent exited during the scan, its children are found only if they are in the
		// command's group.
		if r.group != p.pid && !p.descends(r, all) || p.isSpared(r, all) {
			continue
		}
		if r.session != all[self].session {
			p.noteSession(r)
		}
		if r.zombie {
			zombies = append(zombies, r)
		} else {
			live = append(live, r)
		}
	}
	return live, zombies
}

// descends reports whether a process descends from the command, and not through a daemon.
func (p *process) descends(r processInfo, all map[int]processInfo) bool {
	for range len(all) {
		switch {
		case r.parent == 0, isDaemon(r, all[r.parent]) && !p.sessions[r.session]:
			return false
		case r.parent == os.Getpid():
			return !p.otherChildren[r.pid]
		}
		r = all[r.parent]
	}
	return false
}

// newZombies returns how many zombies have appeared since its last call. Each might have left a
// child that the scan missed.
func (p *process) newZombies(zombies []processInfo) int {
	before := p.zombies
	p.zombies = len(zombies)
	return max(p.zombies-before, 0)
}

// killAll sends SIGKILL to all of the command's processes. left is how many might have been alive,
// and refused is how many this user lacks permission to kill. Call it until none is left, because
// orphans might be found only by the next call.
func (p *process) killAll() (left, refused int) {
	_ = p.signalGroup(unix.SIGSTOP) // none may work or fork, but the scan needs them as parents
	live, zombies := p.search()
	err := p.signalGroup(unix.SIGKILL)
	for _, r := range live {
		left++
		if errors.Is(p.send(r.pid, unix.SIGKILL), unix.EPERM) {
			refused++
		}
	}
	// Kill their groups too, to catch processes forked since the scan. Group 0 is outside this
	// container.
	done := map[int]bool{0: true, 1: true, unix.Getpgrp(): true, p.pid: true}
	for _, r := range slices.Concat(live, zombies) {
		if !done[r.group] {
			done[r.group] = true
			_ = p.signal(-r.group, unix.SIGKILL)
		}
	}
	if errors.Is(err, unix.EPERM) && left == 0 && !p.hasEnded() {
		return 1, 1 // /proc hides other users' processes
	}
	return left + p.newZombies(zombies), refused
}

func (p *process) anyAlive() bool { return len(p.descendants()) > 0 }

// terminateOrphans sends SIGTERM to the orphans that have not been asked to exit, and returns how
// many of the command's processes might be alive. A process that still has a parent is left to it.
func (p *process) terminateOrphans() int {
	live, zombies := p.search()
	isDue := func(r processInfo) bool { return r.parent == os.Getpid() && !p.wasTold(r) }
	//fault:stop-truncates-pipeline false
	if slices.ContainsFunc(live, isDue) {
		delayEOF(live)
	}
	for _, r := range live {
		if !isDue(r) {
			continue
		}
		p.told[r.pid] = unix.SIGTERM
		if r.pid == r.group && r.name == "timeout" {
			p.told[-r.group] = unix.SIGTERM // it signals its group, and can exit first
		}
		_ = p.send(r.pid, unix.SIGTERM)
		_ = p.send(r.pid, unix.SIGCONT) // a stopped process cannot exit
	}
	return len(live) + p.newZombies(zombies)
}

// wasTold reports whether a request to exit has reached a process. One that it ignores has not.
func (p *process) wasTold(r processInfo) bool {
	switch sig := cmp.Or(p.told[r.pid], p.told[-r.group]); sig {
	case unix.SIGINT, unix.SIGQUIT:
		// A script's background commands ignore both. A program that is cleaning up might ignore
		// one.
		return !r.ignored.has(unix.SIGINT) || !r.ignored.has(unix.SIGQUIT)
	case unix.SIGHUP:
		return !r.ignored.has(sig)
	default:
		return sig == unix.SIGTERM
	}
}

// refusedTimeout is the wait for processes that this user cannot stop but the terminal might.
// stoppingTimeout is the wait for processes that were sent SIGSTOP and have not stopped yet: they
// run no more user code, but can be in a system call.
const refusedTimeout, stoppingTimeout = 250 * time.Millisecond, 2 * time.Second

// stopAll stops all of the command's processes and reports whether it succeeded. Processes in their
// own groups that were already stopped, such as a shell's jobs, stay stopped after continueAll.
func (p *process) stopAll() bool {
	for start := time.Now(); ; time.Sleep(time.Millisecond) {
		_ = p.signalGroup(unix.SIGSTOP)
		running, refused := false, false
		for _, r := range parentsFirst(p.descendants()) {
			if r.state == 'T' || r.state == 't' {
				continue
			}
			running = true
			if err := p.send(r.pid, unix.SIGSTOP); errors.Is(err, unix.EPERM) {
				refused = true
			} else if r.group != p.pid {
				p.suspended = append(p.suspended, r)
			}
		}
		took := time.Since(start)
		switch {
		case !running:
			return true
		case refused && took > refusedTimeout:
			return false
		case !refused && took > stoppingTimeout:
			return true
		}
	}
}

// continueAll resumes children before their parents. su stops itself if it sees a stopped child.
func (p *process) continueAll() {
	for _, r := range slices.Backward(parentsFirst(p.suspended)) {
		_ = p.send(r.pid, unix.SIGCONT)
	}
	p.suspended = nil
	_ = p.signalGroup(unix.SIGCONT)
}

// parentsFirst sorts processes by age, and returns them.
func parentsFirst(all []processInfo) []processInfo {
	slices.SortFunc(all, func(a, b processInfo) int {
		return cmp.Or(cmp.Compare(a.started, b.started), cmp.Compare(a.pid, b.pid))
	})
	return all
}
