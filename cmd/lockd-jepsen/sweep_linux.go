package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/test/kit/sweep"
)

// newSweep returns the command that withSweeper starts.
func newSweep() *cobra.Command {
	return &cobra.Command{
		Use:    "sweep",
		Hidden: true,
		RunE:   func(*cobra.Command, []string) error { return sweep.Watch(os.Stdin, os.Stdout) },
	}
}

// withSweeper calls test. When that returns, or this process is killed, all of its processes,
// mounts and temporary files are removed. Create a directory that is to remain beforehand.
func withSweeper(test func() error) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	watcher := exec.Command(self, "sweep")
	watcher.Stderr = os.Stderr
	cleanUp, err := sweep.Start(watcher)
	if err != nil {
		return fmt.Errorf("start the process that cleans up: %w", err)
	}
	err = test()
	if failed := cleanUp(); failed != nil {
		return errors.Join(err, fmt.Errorf("clean up: %w", failed))
	}
	return err
}
