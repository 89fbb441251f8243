//go:build unix

package clientdriver

import (
	"os"
	"os/exec"
	"syscall"

	"github.com/lockd-io/lockd/test/kit/pause"
)

// isolate gives the program a process group, so that signals reach a client behind a script.
func isolate(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

func kill(p *os.Process) { _ = syscall.Kill(-p.Pid, syscall.SIGKILL) } // fails only if it has exited

// Pause sends SIGSTOP, and waits until the program has stopped. On Windows it returns
// errors.ErrUnsupported.
func (p *Process) Pause() error {
	if err := p.Err(); err != nil {
		return err
	}
	return pause.Group(p.Pid())
}

// Resume continues a paused program.
func (p *Process) Resume() error {
	if err := p.Err(); err != nil {
		return err
	}
	return syscall.Kill(-p.Pid(), syscall.SIGCONT)
}
