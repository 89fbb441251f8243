package cluster

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/lockapi"
)

// One entry recalls hundreds of an embedded client's grants. Redelivering them with renewals would
// delay the writer by seconds.
func TestBurstOfRecallsIsNotDropped(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	ctx, node := w.ctx(), w.leader()
	client, err := lockapi.New(node, lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(ctx)
	pending, grants := make([]*lockapi.Pending, 1000), make([]*lockapi.Grant, 1000)
	for i := range pending {
		pending[i] = client.RWMutex("x").WithCache(time.Hour).RAcquireAsync(ctx)
	}
	for i, p := range pending {
		grants[i], err = p.Result()
		require.NoError(t, err)
	}
	for _, g := range grants {
		require.NoError(t, g.Release(ctx))
	}
	cached, began := client.CacheStats().Cached, time.Now()
	_, err = client.RWMutex("x").Acquire(ctx)
	require.NoError(t, err)
	t.Logf("the writer waited %v for %d cached readers", time.Since(began), cached)
	if n := node.Metrics().EventsDropped; n > 0 {
		t.Errorf("%d events dropped", n)
	}
}
