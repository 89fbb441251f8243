package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A node whose path leads to another directory reports that, grants locks until a snapshot is due,
// and then stops.
func TestNodeIsBoundToItsDirectory(t *testing.T) { bubble.Test(t, testNodeIsBoundToItsDirectory) }

func testNodeIsBoundToItsDirectory(t *testing.T) {
	const text = "is not the one that the node opened"
	w := newTestCluster(t, 1, nil)
	a := w.leader()
	requireUntouched := clustertest.ReplaceDir(t, a.cfg.DataDir, t.TempDir())
	require.ErrorContains(t, a.internal().CheckDataDir(), text)
	require.Contains(t, a.testedHealth(true).Unreliable, text)
	time.Sleep(2 * diskInterval) // it would renew its reserve
	w.grant("x")
	require.Error(t, a.raft.Snapshot().Error())
	w.wantStoppedBecause(a, text)
	require.NoError(t, a.Abort())
	requireUntouched()
}
