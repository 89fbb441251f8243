package pause

import (
	"fmt"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProgramBehindAScriptHasStoppedOnReturn(t *testing.T) {
	script := exec.Command("sh", "-c", "sleep 600 & echo $!; wait")
	script.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := script.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, script.Start())
	leader := script.Process.Pid
	defer script.Wait()
	defer syscall.Kill(-leader, syscall.SIGKILL)
	var program int
	_, err = fmt.Fscan(out, &program)
	require.NoError(t, err)
	require.NoError(t, await(program, "S"))
	require.ElementsMatch(t, []int{leader, program}, members(leader))

	for range 100 { // a process can also stop in time by chance
		require.NoError(t, Group(leader))
		states, err := threadStates(program)
		require.NoError(t, err)
		require.Equal(t, "T", states)
		require.NoError(t, syscall.Kill(-leader, syscall.SIGCONT))
	}
}
