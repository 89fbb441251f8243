package sweep

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/volume"
)

// The test binary also plays the watcher, and the program that it watches.
func TestMain(m *testing.M) {
	roles := map[string]func() error{"watch": func() error { return Watch(os.Stdin, os.Stdout) }, "litter": litter}
	role := roles[os.Args[len(os.Args)-1]]
	if role == nil {
		os.Exit(m.Run())
	}
	if err := role(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// litter leaves a temporary file, and an orphan with its own session and no environment. Where it
// can, the orphan is stuck on a frozen disk. litter prints its PID, and sweeps when its input ends.
func litter() error {
	watcher := exec.Command(os.Args[0], "watch")
	watcher.Stderr = os.Stderr
	sweep, err := Start(watcher)
	if err != nil {
		return err
	}
	dir := os.TempDir()
	if v, err := volume.New(dir, 8<<20); err == nil {
		dir = v.Dir
		if _, err := v.Freeze(); err != nil {
			return err
		}
	}
	orphan := exec.Command("sh", "-c", `(: >"$0/file"; exec env -i sleep 600) & echo $!`, dir)
	orphan.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	orphan.Stdout = os.Stdout
	if err := orphan.Run(); err != nil {
		return err
	}
	_, _ = os.Stdin.Read(make([]byte, 1))
	return sweep()
}

func TestNothingRemains(t *testing.T) {
	for _, killed := range []bool{false, true} {
		temporary := t.TempDir()
		program := exec.Command(os.Args[0], "litter")
		program.Env = append(os.Environ(), "TMPDIR="+temporary)
		program.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		var stderr strings.Builder
		program.Stderr = &stderr // makes Wait wait for the watcher too
		in, err := program.StdinPipe()
		require.NoError(t, err)
		out, err := program.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, program.Start())
		var orphan int
		_, err = fmt.Fscan(bufio.NewReader(out), &orphan)
		require.NoError(t, err)
		require.True(t, isAlive(orphan))

		if killed {
			require.NoError(t, syscall.Kill(-program.Process.Pid, syscall.SIGKILL))
		}
		require.NoError(t, in.Close())
		assert.Equal(t, killed, program.Wait() != nil)
		assert.Empty(t, stderr.String())
		assert.False(t, isAlive(orphan), "killed: %v", killed)
		left, err := os.ReadDir(temporary)
		require.NoError(t, err)
		assert.Empty(t, left, "killed: %v", killed)
	}
}

func isAlive(pid int) bool {
	status, err := os.ReadFile(fmt.Sprint("/proc/", pid, "/status"))
	return err == nil && !strings.Contains(string(status), "\nState:\tZ")
}
