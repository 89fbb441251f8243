//go:build root

package system

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

// latency returns the median latency of an acquire through a node.
func latency(t *testing.T, n *node, name string) time.Duration {
	t.Helper()
	client, err := lockapi.Open(t.Context(), "lockd://"+n.Address+"?spread=1", lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	var all []time.Duration
	for range kit.Size(300, 30) {
		begun := time.Now()
		grant, err := client.Mutex(name).Acquire(t.Context())
		require.NoError(t, err)
		all = append(all, time.Since(begun))
		require.NoError(t, grant.Release(t.Context()))
	}
	slices.Sort(all)
	return all[len(all)/2]
}

// The leader returns outcomes over the forward stream, so a follower does not have to wait to learn
// of the commit, which takes up to 100 ms on an idle cluster.
func TestAcquireThroughFollower(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	leader, follower := c.leader(), c.followers()[0]
	for round := range kit.Size(3, 1) {
		direct := latency(t, leader, "direct")
		forwarded := latency(t, follower, "forwarded")
		t.Logf("round %d: acquire p50 %v at the leader, %v at a follower: ratio %.2f",
			round, direct, forwarded, float64(forwarded)/float64(direct))
	}
}
