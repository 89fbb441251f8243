//go:build external

package redis_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// holderOf returns a lock's only holder, as another process sees it.
func holderOf(t *testing.T, url, name string) lockapi.Party {
	t.Helper()
	lock, err := storetest.User(t, url, longTTL).Inspect(storetest.Context(t), name)
	require.NoError(t, err)
	require.Len(t, lock.Holders, 1)
	return lock.Holders[0].Party
}

func TestLeaderIsNamed(t *testing.T) {
	const candidate = "host: 1 owner=100%"
	for _, url := range []string{startServer(t).url(), urlOf(startServers(t, 3))} {
		ctx := storetest.Context(t)
		term, err := election.New(storetest.User(t, url, longTTL), "x", candidate).Campaign(ctx)
		require.NoError(t, err)
		for leader, err := range election.Observe(ctx, storetest.User(t, url, longTTL), "x") {
			require.NoError(t, err)
			assert.Equal(t, candidate, leader.Candidate)
			assert.Equal(t, term.Token, leader.Token)
			break
		}
	}
}

// A handoff shows the successor's owner, and only an owner that the program has chosen.
func TestOwnersAreShown(t *testing.T) {
	withoutPolls(t)
	s := startServer(t)
	held := storetest.Hold(t, storetest.User(t, s.url(), longTTL).All(lockapi.Shared("x")).WithReentrantOwner("reader"))
	assert.Equal(t, "reader", holderOf(t, s.url(), "x").Owner)
	for _, owner := range []string{"writer", ""} {
		next := storetest.Queue(t, storetest.User(t, s.url(), longTTL).Mutex("x").WithReentrantOwner(owner))
		awaitSubscriber(t, s)
		require.NoError(t, held.Release(t.Context()))
		held = storetest.Granted(t, next)
		assert.Equal(t, owner, holderOf(t, s.url(), "x").Owner)
	}
}
