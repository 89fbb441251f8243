//go:build unix

package clientdriver

import (
	"os"
	"os/exec"
	"syscall"
)

// isolate gives the program a process group, so that signals reach a client behind a script.
func isolate(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }

func kill(p *os.Process) { _ = syscall.Kill(-p.Pid, syscall.SIGKILL) } // fails only if it has exited

// Pause stops the program with SIGSTOP. On Windows it returns errors.ErrUnsupported.
func (p *Process) Pause() error { return p.signal(syscall.SIGSTOP) }

// Resume continues a paused program.
func (p *Process) Resume() error { return p.signal(syscall.SIGCONT) }

func (p *Process) signal(s syscall.Signal) error {
	if err := p.Err(); err != nil {
		return err
	}
	return syscall.Kill(-p.Pid(), s)
}
