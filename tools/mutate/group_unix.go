//go:build unix

package main

import (
	"os/exec"
	"syscall"
)

// inProcessGroup makes cmd start a process group, and returns a function that kills the group.
func inProcessGroup(cmd *exec.Cmd) (kill func()) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return func() {
		if cmd.Process != nil {
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // fails if the group is empty
		}
	}
}
