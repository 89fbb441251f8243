//go:build !linux

package script

import (
	"os"
	"os/exec"
	"syscall"
)

func ownPath() (string, error) { return os.Executable() }

func attributes() *syscall.SysProcAttr { return nil }

// launch starts a command and sends the result of Wait to exited.
func launch(command *exec.Cmd, exited chan<- error) error {
	err := command.Start()
	if err == nil {
		go func() { exited <- command.Wait() }()
	}
	return err
}

// usageOf returns zero on this platform, where only elapsed time limits a script.
func usageOf(int) Usage { return Usage{} }
