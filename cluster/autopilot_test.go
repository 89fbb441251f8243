package cluster

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/logtest"
	"github.com/lockd-io/lockd/internal/testing/porttest"
	"github.com/lockd-io/lockd/internal/testing/require"
)

// A testReplica is a node with an autopilot, which poses as some build.
type testReplica struct {
	*Node
	log logtest.Buffer
}

// startReplica starts a replica whose discovery lists itself and the others.
func startReplica(t *testing.T, id string, build testHooks, others ...*testReplica) *testReplica {
	t.Helper()
	listed := []string{porttest.Address(t)}
	for _, other := range others {
		listed = append(listed, other.address)
	}
	r := new(testReplica)
	var err error
	r.Node, err = openNode(Config{
		ID: id, DataDir: t.TempDir(), Listen: listed[0], ClusterKey: make([]byte, 32), Voters: 1, StandbysMax: 1,
		Discover:         func(context.Context) ([]string, error) { return listed, nil },
		HeartbeatTimeout: 300 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(&r.log, nil)),
	}, build)
	require.NoError(t, err)
	t.Cleanup(func() { _ = r.Close() })
	return r
}

// A replica that could never vote is not ready, so that a rolling deployment stops. Both sides say
// why, and it knows of the cluster, which keeps it from forming another.
func TestIncompatibleReplicaIsNotReady(t *testing.T) {
	t.Parallel()
	for why, build := range map[string]testHooks{
		"has draft":                {draft: fsm.Draft + 1},
		"supports feature level 1": {knows: api.LevelFirst},
	} {
		t.Run(why, func(t *testing.T) {
			t.Parallel()
			old := startReplica(t, "old", testHooks{})
			require.NoError(t, old.WaitReady(t.Context()))
			next := startReplica(t, "next", build, old)
			require.Eventually(t, "the explanations", func() bool {
				err := next.Ready()
				require.True(t, err != nil, "the replica is ready")
				return strings.Contains(err.Error(), why) &&
					strings.Contains(old.log.String(), why) && strings.Contains(next.log.String(), why)
			})
			wantEqual(t, "cluster", next.pilot.Status().Cluster, old.identity.ClusterID())
			require.NoError(t, old.Leave(t.Context()))
			require.True(t, !strings.Contains(old.log.String(), "next joins"), "the leader tried to add it")
		})
	}
}

// Finalizing would make the old build's spares useless, although they are no members.
func TestFinalizeWaitsForSpares(t *testing.T) {
	t.Parallel()
	old := startReplica(t, "old", testHooks{knows: api.LevelFirst})
	require.NoError(t, old.WaitReady(t.Context()))
	next := startReplica(t, "next", testHooks{}, old)
	require.Eventually(t, "a standby", func() bool { return len(next.members.Nodes()) == 2 })
	require.NoError(t, old.Leave(t.Context()))
	standby := startReplica(t, "standby", testHooks{}, next)
	require.Eventually(t, "only new members", func() bool {
		_, stays := next.members.Member("old")
		return !stays && !standby.isSpare()
	})
	spare := startReplica(t, "spare", testHooks{knows: api.LevelFirst}, next)
	require.Eventually(t, "the spare to be in the way", func() bool {
		u, _ := next.Finalize(t.Context(), true)
		return strings.Contains(strings.Join(u.Missing(), " "), "spare")
	})
	require.NoError(t, spare.Leave(t.Context()))
	require.Eventually(t, "the upgrade to be finalized", func() bool {
		u, err := next.Finalize(t.Context(), false)
		return err == nil && u.Level == api.LevelLatest
	})
}
