//go:build linux

package testbed

import (
	"fmt"
	"os/exec"
	"syscall"
)

// tether returns the attributes of a process that the kernel kills, even while it is paused, when
// the thread that started it exits. Ctrl-C does not reach it, so that the rig can end in order.
func tether() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// findPrograms returns an error for the first program that is not in PATH.
func findPrograms(names ...string) error {
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			return fmt.Errorf("%s is not in PATH", name)
		}
	}
	return nil
}
