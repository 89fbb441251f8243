//go:build unix && !linux

package cli

import (
	"os"
	"strconv"
	"syscall"
)

// scriptProcesses identifies this process, its parent and its group's leader, as far as that is
// possible without /proc. A command that leads its group was typed, or is a session of its own.
func scriptProcesses() []string {
	self, leader := os.Getpid(), syscall.Getpgrp()
	if self == leader {
		return []string{strconv.Itoa(self)}
	}
	return []string{strconv.Itoa(self), strconv.Itoa(os.Getppid()), strconv.Itoa(leader)}
}
