//go:build root && long

package suite_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/internal/testbed"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// startRig starts a cluster into which faults can be injected.
func startRig(t *testing.T, dir, binary string) *testbed.Rig {
	t.Helper()
	r, err := testbed.New(dir, binary, 3, testbed.ShortLog()...)
	require.NoError(t, err)
	if err := r.Start(); err != nil {
		t.Fatal(errors.Join(err, r.Close()))
	}
	return r
}

// faultsMatching returns the rig's faults whose names match a pattern.
func faultsMatching(t *testing.T, pattern string) []testbed.Fault {
	t.Helper()
	match := regexp.MustCompile(pattern)
	all := slices.DeleteFunc(testbed.Faults(), func(f testbed.Fault) bool { return !match.MatchString(f.Name) })
	if len(all) == 0 {
		t.Fatalf("the rig has no fault %q", pattern)
	}
	return all
}

// loopbackNodes are three nodes on loopback. They do not need root.
type loopbackNodes struct{ launcher.Cluster }

// startLoopback puts each node's log and journal where the rig would.
func startLoopback(t *testing.T, dir, binary string) *loopbackNodes {
	t.Helper()
	nodes := launcher.NewCluster(binary, dir, porttest.Addresses(t, 3), "--cluster-key-file", servers.KeyFile(t))
	for _, n := range nodes {
		at := filepath.Join(dir, n.ID)
		require.NoError(t, os.Mkdir(at, 0o700))
		n.SetFlag("--journal", filepath.Join(at, "journal"))
		n.Redirect = func(cmd *exec.Cmd) (func(), error) {
			log, err := os.Create(filepath.Join(at, "log"))
			cmd.Stdout, cmd.Stderr = log, log
			return func() { _ = log.Close() }, err
		}
	}
	require.NoError(t, nodes.Start())
	return &loopbackNodes{nodes}
}

func (l *loopbackNodes) Command(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, args[0], args[1:]...)
}

func (l *loopbackNodes) Ready(ctx context.Context) error { return l.AwaitReady(ctx) }

func (l *loopbackNodes) Close() error {
	l.Kill()
	return nil
}
