//go:build unix

package child

import (
	"errors"
	"sync"

	"golang.org/x/sys/unix"
)

// A terminal is the runner's controlling terminal, or none. The process group in its
// foreground may read from it, and gets the signals of Ctrl-C and the like.
type terminal struct {
	fd int // -1 if there is none, so that every system call on it fails
	// forCommand is set if the command's group, not the runner's, should be in the foreground.
	forCommand bool
}

// noGroup is the foreground group if there is no terminal.
const noGroup = -1

// openTerminal opens /dev/tty, as password prompts do regardless of standard input.
func openTerminal() *terminal {
	for {
		fd, err := unix.Open("/dev/tty", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC, 0)
		if err == nil {
			return &terminal{fd: fd}
		}
		if !errors.Is(err, unix.EINTR) {
			return &terminal{fd: -1}
		}
	}
}

// hasTerminal reports whether this process had a controlling terminal when it first asked. After
// a hangup, the terminal can no longer be opened.
var hasTerminal = sync.OnceValue(func() bool {
	t := openTerminal()
	defer t.close()
	return t.fd >= 0
})

func (t *terminal) close() { _ = unix.Close(t.fd) }

func (t *terminal) foreground() int {
	group, err := unix.IoctlGetInt(t.fd, unix.TIOCGPGRP)
	if err != nil {
		return noGroup
	}
	return group
}

// hasHungUp reports whether the runner had a terminal, and has lost it.
func (t *terminal) hasHungUp() bool { return t.fd >= 0 && t.foreground() == noGroup }

// setForeground puts a group into the foreground. The runner may be in the background.
func (t *terminal) setForeground(group int) {
	withoutTTOU(func() {
		// An error means that the terminal or the group no longer exists.
		_ = unix.IoctlSetPointerInt(t.fd, unix.TIOCSPGRP, group)
	})
}

// giveToCommand puts the command's group into the foreground if the runner's is there.
func (t *terminal) giveToCommand(own, command int) {
	if t.foreground() == own {
		t.setForeground(command)
	}
}

// reclaim moves the runner's group to the foreground if the terminal belongs to the command's group
// or to a dead one. The command might have been a shell that gave the terminal to a job.
func (t *terminal) reclaim(own, command int) {
	at := t.foreground()
	if at > 0 && (at == command || at != own && errors.Is(unix.Kill(-at, 0), unix.ESRCH)) {
		t.setForeground(own)
	}
}
