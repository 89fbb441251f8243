package fleet

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// The voter is replaced. It returns its cached lock when it leaves, and the next leader recalls the
// locks that another replica has cached: an unused one immediately, and one in use at its release.
func TestCachedLocksInDeployment(t *testing.T) { bubble.Test(t, testCachedLocksInDeployment) }

func testCachedLocksInDeployment(t *testing.T) {
	f := newTestFleet(t, nil)
	cache := func(r *testReplica, name string) *lockapi.Grant {
		mutex := r.Client().Mutex(name).WithCache(time.Hour)
		first, err := mutex.Acquire(f.context())
		require.NoError(t, err)
		require.NoError(t, first.Release(f.context()))
		grant, err := mutex.Acquire(f.context())
		require.NoError(t, err)
		return grant
	}
	old := f.start(1)[0]
	stays := f.start(1)[0]
	f.awaitShape([]*testReplica{old, stays}, 1, 1)
	left, unused, used := cache(old, "left"), cache(stays, "unused"), cache(stays, "used")
	_ = left.Release(f.context())
	_ = unused.Release(f.context())
	f.leave(old)
	next := f.start(1)[0]
	lock, err := next.Client().Inspect(f.context(), "left")
	require.NoError(t, err)
	require.Empty(t, lock.Holders, "a replica that has left still holds its cached lock")
	require.Greater(t, f.hold(next, "left").Token, left.Token, "the token did not rise")
	require.Greater(t, f.hold(next, "unused").Token, unused.Token, "the token did not rise")

	grant, err := next.Client().Mutex("used").TryAcquire(f.context())
	if err == nil {
		require.Error(t, kit.GrantContext(used).Err(), "two holders")
	} else {
		require.ErrorIs(t, err, lockapi.ErrNotAcquired)
		_ = used.Release(f.context())
		grant = f.hold(next, "used")
	}
	require.Greater(t, grant.Token, used.Token, "the token did not rise")
}
