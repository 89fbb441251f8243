//go:build unix

package child

import (
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// A process is the running command, which leads its process group. Its pid cannot be reused until
// reap, so signals never reach an unrelated group.
type process struct {
	pid           int
	stopped       chan unix.Signal   // the latest signal that stopped it
	ended         chan struct{}      // closed when it has ended
	status        unix.WaitStatus    // once ended
	suspended     []processInfo      // see stopAll
	zombies       int                // see newZombies
	sessions      map[int]bool       // see noteSession
	killer        *killer            // learns of the processes in those sessions
	otherChildren map[int]bool       // children of the runner that are not the command's
	spared        map[processID]bool // see background
	// told has the latest request to exit that a process (pid) or a group (-pid) has had. No
	// forwarded signal replaces SIGTERM, which a process that ignores the later one would get
	// again.
	told map[int]unix.Signal

	send func(pid int, sig unix.Signal) error // kill(2); tests replace it
	scan func() map[int]processInfo           // in tests, replaces reading /proc
}

// A processInfo is what /proc shows of a process. One that /proc hides has no name, state or age.
type processInfo struct {
	pid, parent, group, session int
	state                       byte
	zombie                      bool // it has ended, and its parent has not reaped it yet
	name                        string
	started                     int64 // in clock ticks since boot
	ignored                     signalMask
}

// A signalMask has bit n-1 set for signal n.
type signalMask uint64

func (m signalMask) has(sig unix.Signal) bool { return m>>(sig-1)&1 == 1 }

func start(c Command, t *terminal, otherChildren map[int]bool) (*process, error) {
	p := &process{
		stopped: make(chan unix.Signal, 1), ended: make(chan struct{}), send: unix.Kill, otherChildren: otherChildren,
		told: map[int]unix.Signal{},
	}
	started := make(chan error)
	go func() {
		// The kernel sends the parent death signal when this thread ends, so it must
		// live as long as the command.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		attributes := dieWithParent()
		attributes.Setpgid = true
		if t.forCommand && t.foreground() == unix.Getpgrp() {
			attributes.Foreground, attributes.Ctty = true, t.fd // before the command can use the terminal
		}
		begun, err := os.StartProcess(c.Path, c.Args, &os.ProcAttr{Env: c.Env, Files: c.Files[:], Sys: attributes})
		if err != nil {
			started <- err
			return
		}
		p.pid = begun.Pid
		_ = begun.Release() // awaitChange waits for the pid
		started <- nil
		defer close(p.ended)
		for {
			sig, stopped := p.awaitChange()
			if !stopped {
				return
			}
			select {
			case <-p.stopped:
			default:
			}
			p.stopped <- sig
		}
	}()
	return p, <-started
}

func (p *process) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// isExiting reports whether the command has had an interrupt, alone or with its group.
func (p *process) isExiting() bool { return IsInterrupt(p.told[p.pid]) || IsInterrupt(p.told[-p.pid]) }

// signalGroup signals the processes that remain in the group, if any. The error is
// EPERM if this user may signal none of them.
func (p *process) signalGroup(sig unix.Signal) error { return p.signal(-p.pid, sig) }

// exitCode is the exit code that a shell shows for a status.
func exitCode(status unix.WaitStatus) int {
	if status.Signaled() {
		return 128 + int(status.Signal())
	}
	return status.ExitStatus()
}
