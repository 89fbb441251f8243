package child

import (
	"errors"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// descendants are the live processes of the command: the descendants of this process
// that have not left its session.
func (p *process) descendants() []processInfo {
	live, _ := p.search()
	return live
}

// search returns the command's live processes and its zombies.
//
// It can miss a live process: one that was started during the search, by a parent that then
// ended. That parent stays a zombie until the runner reaps it, so a later search finds it.
func (p *process) search() (live, zombies []processInfo) {
	all := processesAndZombies()
	self := os.Getpid()
	for _, r := range all {
		if r.session != all[self].session || r.pid == self {
			continue
		}
		// If a parent has ended while /proc was read, its children are missed, unless
		// they are in the command's group.
		up := r
		for range len(all) {
			if up.parent == self || up.parent == 0 {
				break
			}
			up = all[up.parent]
		}
		belongs := up.parent == self && !p.otherChildren[up.pid] || r.group == p.pid
		if belongs && r.zombie {
			zombies = append(zombies, r)
		} else if belongs {
			live = append(live, r)
		}
	}
	return live, zombies
}

// newZombies returns how many of these have ended since its last call. Each may have left a
// process that the search has missed.
func (p *process) newZombies(zombies []processInfo) int {
	before := p.zombies
	p.zombies = len(zombies)
	return max(p.zombies-before, 0)
}

// killAll sends SIGKILL to all processes of the command. left is how many may have been alive,
// refused how many of them this user may not kill. Call it until none is left: processes
// whose parents die by it may only be found by the next call.
func (p *process) killAll() (left, refused int) {
	err := p.signalGroup(unix.SIGKILL) // all at once, so that none can start another
	live, zombies := p.search()
	for _, r := range live {
		left++
		if errors.Is(p.send(r.pid, unix.SIGKILL), unix.EPERM) {
			refused++
		}
	}
	// Their groups have what they have started meanwhile. 0 is a group outside of this container.
	done := map[int]bool{0: true, 1: true, unix.Getpgrp(): true, p.pid: true}
	for _, r := range slices.Concat(live, zombies) {
		if !done[r.group] {
			done[r.group] = true
			_ = p.send(-r.group, unix.SIGKILL)
		}
	}
	if errors.Is(err, unix.EPERM) && left == 0 && !p.hasEnded() {
		return 1, 1 // /proc does not show processes of other users
	}
	return left + p.newZombies(zombies), refused
}

// countAlive is how many processes of the command may be alive.
func (p *process) countAlive() int {
	live, zombies := p.search()
	return len(live) + p.newZombies(zombies)
}

// terminateAll sends SIGTERM to all processes of the command, and returns their number.
func (p *process) terminateAll() (left int) {
	all := p.descendants()
	for _, r := range all {
		_ = p.send(r.pid, unix.SIGTERM)
		_ = p.send(r.pid, unix.SIGCONT) // a stopped process cannot end
	}
	return len(all)
}

// refusedTimeout is for processes that this user may not stop, but that the terminal may
// be stopping. stoppingTimeout is for processes that got SIGSTOP and are not stopped yet:
// they no longer run their program, but may be in a system call.
const refusedTimeout, stoppingTimeout = 250 * time.Millisecond, 2 * time.Second

// stopAll stops all processes of the command, and tells whether all are stopped. Those in
// groups of their own that were stopped before, as jobs of a shell, stay stopped after
// continueAll.
func (p *process) stopAll() bool {
	for start := time.Now(); ; time.Sleep(time.Millisecond) {
		_ = p.signalGroup(unix.SIGSTOP)
		running, refused := 0, 0
		for _, r := range p.descendants() {
			if r.state == 'T' || r.state == 't' {
				continue
			}
			running++
			if err := p.send(r.pid, unix.SIGSTOP); errors.Is(err, unix.EPERM) {
				refused++
			} else if r.group != p.pid {
				p.stoppedPIDs = append(p.stoppedPIDs, r.pid)
			}
		}
		took := time.Since(start)
		switch {
		case running == 0:
			return true
		case refused > 0 && took > refusedTimeout:
			return false
		case refused == 0 && took > stoppingTimeout:
			return true
		}
	}
}

func (p *process) continueAll() {
	_ = p.signalGroup(unix.SIGCONT)
	for _, pid := range p.stoppedPIDs {
		_ = p.send(pid, unix.SIGCONT)
	}
	p.stoppedPIDs = nil
}
