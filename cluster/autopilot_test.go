package cluster

import (
	"context"
	"log/slog"
	"testing"
	"time"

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
