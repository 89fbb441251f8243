//go:build unix

package pause

import (
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProcessHasStoppedOnReturn(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "sleep", "600")
	require.NoError(t, cmd.Start())
	for range 100 { // a process can also stop in time by chance
		require.NoError(t, Processes(cmd.Process))
		states, err := threadStates(cmd.Process.Pid)
		require.NoError(t, err)
		require.Equal(t, "T", states, "the process is in state "+states)
		require.NoError(t, cmd.Process.Signal(syscall.SIGCONT))
	}
	require.NoError(t, cmd.Process.Kill())
	_ = cmd.Wait() // it was killed
	require.ErrorIs(t, Processes(cmd.Process), os.ErrProcessDone)
}
