package session_test

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

const (
	manyCached = 1000
	roundTrip  = 20 * time.Millisecond
)

func overSlowLine(_ context.Context, _ api.Command, pass sessiontest.Pass) (api.Result, error) {
	time.Sleep(roundTrip)
	return pass()
}

// fill caches many locks below "many/", and then slows the line.
func (w cacheWorld) fill(keepFor time.Duration) {
	for n := range manyCached {
		w.cycle(w.client.Mutex("many/"+strconv.Itoa(n)).WithCache(keepFor), 1)
	}
	require.GreaterOrEqual(w.T, w.client.CacheStats().Cached, manyCached, "not all locks are cached")
	w.line.Behave(overSlowLine, nil)
}

// wantSoon checks that an acquire takes only a few round trips of virtual time.
func (w cacheWorld) wantSoon(acquire sessiontest.Acquiring) {
	w.T.Helper()
	began := time.Now()
	w.Take(acquire)
	if trips := time.Since(began) / roundTrip; trips > 5 {
		w.T.Errorf("the acquire took %d round trips", trips)
	}
}

func TestRecallOfTheWholeCache(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		g := w.Acquire(w.cached)
		w.fill(time.Hour)
		w.wantSoon(w.other.Prefix("many/").Acquire)
		require.True(t, g.Valid(), "an unrelated hold was lost")
	})
}

// The session sends no acquire until it has released all expired grants.
func TestAcquireAfterTheWholeCacheHasExpired(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		w.fill(time.Hour)
		w.Stall(recallTimeout)
		w.wantSoon(w.cached.Acquire)
	})
}

func TestRecallDuringALargeSweep(t *testing.T) {
	inCacheWorld(t, func(t *testing.T, w cacheWorld) {
		w.fill(time.Second)
		time.Sleep(time.Second + time.Millisecond)
		w.wantSoon(w.other.Prefix("many/").Acquire)
	})
}
