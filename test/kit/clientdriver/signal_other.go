//go:build !unix

package clientdriver

import (
	"errors"
	"os"
	"os/exec"
)

func isolate(*exec.Cmd) {}

func kill(p *os.Process) { _ = p.Kill() } // fails only if it has exited

// Pause returns errors.ErrUnsupported, because this system has no SIGSTOP.
func (p *Process) Pause() error { return errors.ErrUnsupported }

// Resume returns errors.ErrUnsupported.
func (p *Process) Resume() error { return errors.ErrUnsupported }
