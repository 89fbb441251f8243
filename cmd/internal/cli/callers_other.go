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

// stillRuns reports whether a process from scriptProcesses exists. It can also be a later process
// of this account, with the same pid.
func stillRuns(caller string) bool {
	pid, err := strconv.Atoi(caller)
	return err == nil && pid > 1 && syscall.Kill(pid, 0) == nil
}
