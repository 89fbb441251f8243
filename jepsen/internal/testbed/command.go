//go:build linux

package testbed

import (
	"fmt"
	"os/exec"
	"strings"
	"syscall"
)

func command(args ...string) error {
	out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}

// tether returns the attributes of a process that the kernel kills, even while it is paused, when
// the thread that started it exits. Ctrl-C does not reach it, so that the rig can end in order.
func tether() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
