package cluster

import (
	"context"
	"errors"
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
	for client.CacheStats().Cached < 200 {
		cacheReaders(ctx, t, client.RWMutex("x").WithCache(time.Hour))
	}
	cached, began := client.CacheStats().Cached, time.Now()
	_, err = client.RWMutex("x").Acquire(ctx)
	require.NoError(t, err)
	t.Logf("the writer waited %v for %d cached readers", time.Since(began), cached)
	if n := node.Metrics().EventsDropped; n > 0 {
		t.Errorf("%d events dropped", n)
	}
}

// cacheReaders takes 1,000 read locks at once, and releases them into the cache. On a starved host,
// the cache's lease of 4.5 s can run out meanwhile, which ends them all.
func cacheReaders(ctx context.Context, t *testing.T, lock *lockapi.RWMutex) {
	t.Helper()
	pending, grants := make([]*lockapi.Pending, 1000), make([]*lockapi.Grant, 1000)
	for i := range pending {
		pending[i] = lock.RAcquireAsync(ctx)
	}
	for i, p := range pending {
		grant, err := p.Result()
		require.NoError(t, err)
		grants[i] = grant
	}
	for _, g := range grants {
		if err := g.Release(ctx); !errors.Is(err, lockapi.ErrLost) {
			require.NoError(t, err)
		}
	}
}
