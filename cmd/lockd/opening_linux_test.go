package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/cmd/internal/cli"
)

// Another process is paused while it opens the lock directory. run still honors its timeout and
// signals.
func TestOpenBlockedByPausedProcess(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "locks")
	require.NoError(t, os.Mkdir(dir, 0o700))
	stopped, err := os.Open(dir)
	require.NoError(t, err)
	t.Cleanup(func() { _ = stopped.Close() })
	require.NoError(t, unix.Flock(int(stopped.Fd()), unix.LOCK_EX))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "control"), nil, 0o600))
	for _, c := range []struct {
		name, wait string
		signal     syscall.Signal
	}{{"timeout", "1s", 0}, {"signal", "1h", syscall.SIGTERM}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			run, _ := lockd(t, "run", "--backend", "local://"+dir, "--connect-timeout", c.wait, "a", "--", "true")
			if c.signal != 0 {
				awaitOpen(t, run, dir)
				require.NoError(t, run.Process.Signal(c.signal))
			}
			var end *exec.ExitError
			if err := run.Wait(); !errors.As(err, &end) {
				t.Fatalf("got %v; want an ExitError", err)
			}
			if status := end.Sys().(syscall.WaitStatus); c.signal == 0 && status.ExitStatus() != cli.ExitUnavailable ||
				c.signal != 0 && status.Signal() != c.signal {
				t.Errorf("got %v; want ExitUnavailable, or death by the signal", end)
			}
		})
	}
}

// awaitOpen waits until a process has opened a file.
func awaitOpen(t *testing.T, cmd *exec.Cmd, path string) {
	t.Helper()
	for {
		files, err := filepath.Glob("/proc/" + fmt.Sprint(cmd.Process.Pid) + "/fd/*")
		if err != nil || len(files) == 0 {
			t.Fatalf("it has ended: %v", err)
		}
		for _, file := range files {
			if to, _ := os.Readlink(file); to == path {
				return
			}
		}
	}
}
