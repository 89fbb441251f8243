//go:build system

package redis_test

import (
	"sync"
	"testing"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/jepsen/systemtest/assert"
	"github.com/lockd-io/lockd/jepsen/systemtest/require"
	"github.com/lockd-io/lockd/lockapi"
)

// Processes exclude each other, get increasing tokens, and do not deadlock if they request the same
// names in different orders.
func TestProcesses(t *testing.T) {
	t.Run("server", func(t *testing.T) { excludeEachOther(t, startServer(t).url()) })
	t.Run("redlock", func(t *testing.T) { excludeEachOther(t, urlOf(startServers(t, 3))) })
	t.Run("cluster", func(t *testing.T) { excludeEachOther(t, startCluster(t)+"&prefix={locks}:") })
}

func excludeEachOther(t *testing.T, url string) {
	x, y := lockapi.Exclusive("x"), lockapi.Exclusive("y")
	orders := [][]lockapi.LockSpec{{x, y}, {y, x}, {x}}
	count, last, ctx := 0, fsm.Token(0), testContext(t)
	var all sync.WaitGroup
	for i := range 3 {
		u := user(t, url, lockapi.Options{})
		for k := range 2 {
			all.Go(func() {
				for round := range 30 {
					g, err := u.All(orders[(i+k+round)%len(orders)]...).Acquire(ctx)
					if err != nil {
						t.Errorf("acquire: %v", err)
						return
					}
					count++
					if fsm.Token(g.TokenOf("x")) <= last {
						t.Errorf("token %d after %d", g.TokenOf("x"), last)
					}
					last = fsm.Token(g.TokenOf("x"))
					assert.NoError(t, g.Release(ctx), "release")
				}
			})
		}
	}
	all.Wait()
	if count != 3*2*30 {
		t.Errorf("counted %d", count)
	}
}

// If another process holds one name, none of the others is set, even briefly after the response.
func TestAllOrNothing(t *testing.T) {
	s := startServer(t)
	u, other, ctx := user(t, s.url(), lockapi.Options{}), user(t, s.url(), lockapi.Options{}), testContext(t)
	_, err := other.Mutex("b").Acquire(ctx)
	require.NoError(t, err)
	_, err = u.All(lockapi.Exclusive("a"), lockapi.Exclusive("b"), lockapi.Exclusive("c")).TryAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "one is held")
	if n := s.client.Exists(ctx, "a", "c").Val(); n != 0 {
		t.Errorf("%d of the free names were set", n)
	}
}
