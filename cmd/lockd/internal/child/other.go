//go:build unix && !linux

package child

import (
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// These systems have no /proc, subreapers or parent-death signal, so only the command's process
// group is known to belong to it.

func dieWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{} }
func becomeSubreaper()                    {}
func ownChildren() map[int]bool           { return nil }
func signalOthers(int, unix.Signal)       {}
func ownPath() (string, error)            { return os.Executable() }
func ignored(unix.Signal) bool            { return false }
func disableCoreDump()                    {}
func (p *process) noteSessions()          {}
func (p *process) keepInputsOpen()        {}
func (p *process) reapOrphans()           {}
func (p *process) reap()                  {} // awaitChange has reaped it
func (p *process) stopAll() bool          { return p.signalGroup(unix.SIGSTOP) == nil }
func (p *process) continueAll()           { _ = p.signalGroup(unix.SIGCONT) }

func (p *process) signal(to int, sig unix.Signal) error { return p.send(to, sig) }

func commandProcesses(_, _ int, _ string, _, _ map[processID]bool) []int { return nil }

// Nothing here tells a background step from a daemon's logger, which never ends, and macOS has no
// setsid command with which to detach a server. So the runner waits for no process.

func (p *process) mightHaveOrphans() bool            { return false }
func (p *process) background() ([]processInfo, bool) { return nil, false }

// IsContainerMain reports false: only Linux has containers.
func IsContainerMain() bool { return false }

// Check returns nil: the limits are unknown here.
func Check(string, []string, []string) error { return nil }

// Privileged returns "set-uid" or "set-gid" if an executable runs with different privileges than
// this user's, and "" otherwise.
func Privileged(path string) string {
	info, err := os.Stat(path)
	switch {
	case err != nil || os.Geteuid() == 0:
	case info.Mode()&os.ModeSetuid != 0:
		return "set-uid"
	case info.Mode()&os.ModeSetgid != 0:
		return "set-gid"
	}
	return ""
}

// aloneInGroup assumes that a group leader with the terminal as its input and output is alone.
func aloneInGroup(group int) bool {
	for _, file := range []*os.File{os.Stdin, os.Stdout} {
		if at, err := unix.IoctlGetInt(int(file.Fd()), unix.TIOCGPGRP); err != nil || at != group {
			return false
		}
	}
	return group == os.Getpid()
}

// awaitChange waits until the command is stopped or has ended. It also reaps it: x/sys
// has no waitid here.
func (p *process) awaitChange() (by unix.Signal, stopped bool) {
	for {
		_, err := unix.Wait4(p.pid, &p.status, unix.WUNTRACED, nil)
		switch {
		case errors.Is(err, unix.EINTR):
		case err == nil && p.status.Stopped():
			return p.status.StopSignal(), true
		default:
			return 0, false
		}
	}
}

func (p *process) killAll() (left, refused int) {
	switch err := p.signalGroup(unix.SIGKILL); {
	case errors.Is(err, unix.EPERM):
		return 1, 1
	case err == nil:
		return 1, 0
	}
	return 0, 0
}

func (p *process) anyAlive() bool { return p.signalGroup(0) == nil }

func (p *process) terminateOrphans() int {
	if !p.anyAlive() {
		return 0
	}
	if p.told[-p.pid] == 0 {
		p.told[-p.pid] = unix.SIGTERM
		_ = p.signalGroup(unix.SIGTERM)
		_ = p.signalGroup(unix.SIGCONT)
	}
	return 1
}

// killerClock is wall-clock time, the only clock that all processes share on every system.
func killerClock() int64 { return time.Now().UnixNano() }

// raiseDefault raises a signal with its default action, as far as Go allows: stop signals become
// SIGSTOP, and SIGQUIT has no effect.
func raiseDefault(sig unix.Signal) {
	switch sig {
	case unix.SIGTSTP, unix.SIGTTIN, unix.SIGTTOU:
		sig = unix.SIGSTOP
	case unix.SIGINT, unix.SIGTERM, unix.SIGHUP:
		signal.Reset(sig)
	default:
		return
	}
	_ = unix.Kill(os.Getpid(), sig)
}

// withoutTTOU calls do, which would raise SIGTTOU in a background process. A thread's signal mask
// cannot be set here, so the signal stays ignored afterwards.
func withoutTTOU(do func()) {
	signal.Ignore(syscall.SIGTTOU)
	do()
}
