package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// One entry recalls hundreds of an embedded client's grants. Redelivering them with renewals would
// delay the writer by seconds.
func TestBurstOfRecallsIsNotDropped(t *testing.T) { bubble.Test(t, testBurstOfRecallsIsNotDropped) }

func testBurstOfRecallsIsNotDropped(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	ctx, node := w.ctx(), w.leader()
	client, err := lockapi.New(node.Backend(), lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(ctx)
	// On a starved host, the cache's lease of 4.5 s can run out before the writer arrives.
	for round := 0; ; round++ {
		lock := client.RWMutex(fmt.Sprint("x", round))
		cacheReaders(ctx, t, lock.WithCache(time.Hour))
		before, began := client.CacheStats().Recalls, time.Now()
		_, err = lock.Acquire(ctx)
		require.NoError(t, err)
		recalls := client.CacheStats().Recalls - before
		t.Logf("the writer waited %v for %d recalls", time.Since(began), recalls)
		if recalls >= 200 {
			break
		}
	}
	if n := node.Metrics().EventsDropped; n > 0 {
		t.Errorf("%d events dropped", n)
	}
}

// cacheReaders takes 1,000 read locks at once, and releases them into the cache.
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
		err := g.Release(ctx)
		if !errors.Is(err, lockapi.ErrLost) || !strings.Contains(err.Error(), "it was cached") {
			require.NoError(t, err)
		}
	}
}
