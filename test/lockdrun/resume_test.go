//go:build linux

package lockdrun

import (
	"bytes"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// One message is delivered again and again, until a worker succeeds.
func TestResumedLockOutlivesItsWorkers(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	cluster := servers.StartLockd(t, 1)
	s := newScene(t, cluster, row{})
	grant, err := s.client.Mutex(s.name).Acquire(t.Context())
	require.NoError(t, err)
	ticket, err := grant.Detach(t.Context(), time.Hour)
	require.NoError(t, err)
	deliver := func(script string, flags ...string) *exec.Cmd {
		words := append(append([]string{"run", "--resume", "-"}, flags...), "--", "sh", "-c", script)
		cmd := exec.CommandContext(t.Context(), cluster.Binary, words...)
		cmd.Dir, cmd.Env = s.dir, account(t, cluster)
		cmd.Stdin, cmd.Stdout = strings.NewReader(ticket+"\nthe rest\n"), new(bytes.Buffer)
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		require.NoError(t, cmd.Start())
		return cmd
	}
	codeOf := func(cmd *exec.Cmd) int {
		_ = cmd.Wait() // the code says how it ended
		return cmd.ProcessState.ExitCode()
	}
	working := func(file string, flags ...string) *exec.Cmd {
		cmd := deliver("trap 'exit 0' TERM; echo yes >"+file+"; while :; do sleep 0.1; done", flags...)
		kit.WaitFor(t, "the worker starts", func() bool { return s.read(file) != "" })
		return cmd
	}

	stopped := working("stopped")
	require.Equal(t, 75, codeOf(deliver("true")), "a duplicate")
	require.NoError(t, stopped.Process.Signal(syscall.SIGTERM))
	require.Equal(t, 143, codeOf(stopped), "its work is not done, although its script has exited with 0")

	killed := working("killed", "--ttl", "4s")
	require.NoError(t, killed.Process.Kill())
	codeOf(killed)
	var last *exec.Cmd
	kit.WaitFor(t, "the killed worker's lease expires", func() bool {
		_, err := s.client.Mutex(s.name).TryAcquire(t.Context())
		require.ErrorIs(t, err, lockapi.ErrNotAcquired)
		last = deliver("cat")
		return codeOf(last) != 75
	})
	require.True(t, last.ProcessState.Success())
	require.Equal(t, "the rest\n", last.Stdout.(*bytes.Buffer).String())
	require.False(t, s.isHeld())
	require.Equal(t, 66, codeOf(deliver("true")))
}

// The command succeeds, but no node learns of it before lockd run has to exit.
func TestSuccessWithoutFreeing(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	cluster := servers.StartLockd(t, 1)
	s := newScene(t, cluster, row{})
	grant, err := s.client.All(lockapi.Exclusive(s.name), lockapi.Permits("slots", 2, 3)).Acquire(t.Context())
	require.NoError(t, err)
	ticket, err := grant.Detach(t.Context(), time.Hour)
	require.NoError(t, err)
	run := func(script string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), cluster.Binary, "run", "--resume", "-", "--", "sh", "-c", script)
		cmd.Dir, cmd.Env, cmd.Stdin = s.dir, account(t, cluster), strings.NewReader(ticket)
		return cmd
	}
	node := cluster.Nodes[0].Latest()
	worker := run(fmt.Sprintf(`echo "$LOCKD_GRANTS" >grants; kill -STOP %d`, node.PID()))
	output, _ := worker.CombinedOutput()
	node.Signal(syscall.SIGCONT)
	require.Equal(t, 73, worker.ProcessState.ExitCode(), "%s", output)
	require.Contains(t, s.read("grants"), `"mode":"permits","permits":2`)
	require.Contains(t, string(output), "free it with lockd run --resume TICKET_FILE -- true")
	kit.WaitFor(t, "that command frees the lock", func() bool {
		_ = run("true").Run() // the node might still count the worker, or execute its release now
		return !s.isHeld()
	})
}
