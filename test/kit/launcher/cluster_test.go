//go:build unix

package launcher_test

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/launcher"
)

// The nodes are idle processes, and their responses are faked.
func TestLeader(t *testing.T) {
	c := launcher.NewCluster("lockd", t.TempDir(), []string{"a:1", "b:1", "c:1"})
	for i, leader := range []string{"n1", "n1", "n3"} {
		c[i].Prefix = []string{"sh", "-c", "exec sleep 600"}
		c[i].Get = func(context.Context, string) ([]byte, error) { return fmt.Appendf(nil, `{"leader":%q}`, leader), nil }
	}
	require.Equal(t, -1, c.Leader(t.Context()), "a leader before the start")
	require.NoError(t, c.Start())
	defer c.Kill()
	ended, cancel := context.WithCancel(t.Context())
	cancel()

	require.NoError(t, c[0].Pause())
	_, err := c.AwaitLeader(ended)
	require.ErrorIs(t, err, context.Canceled, "a paused leader")
	c[0].Signal(syscall.SIGCONT)
	leader, _ := c.AwaitLeader(ended)
	require.Zero(t, leader, "a resumed leader is not found")
	c[0].Kill()
	require.Equal(t, 2, c.Leader(t.Context()), "a dead leader is not skipped")
}

func TestExitBeforeReadinessShowsTheOutput(t *testing.T) {
	n := launcher.NewNode("echo", "a", "127.0.0.1:1", "first", "--data-dir", "second")
	n.SetFlag("--data-dir", "third")
	require.NoError(t, n.Start("--moved"))
	const want = "serve --node-id a --data-dir first --listen 127.0.0.1:1 --data-dir third --moved"
	if err := (launcher.Cluster{n}).AwaitReady(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want an error with %q", err, want)
	}
}
