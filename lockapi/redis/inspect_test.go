//go:build external

package redis_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

func TestOtherProcessesWaitersAreShown(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	storetest.Hold(t, storetest.User(t, s.url(), longTTL).Mutex("x"))
	var users []*lockapi.Client
	for _, label := range []string{"first: a", "second", "third"} {
		users = append(users, storetest.User(t, s.url(), lockapi.Options{TTL: time.Minute, Label: label}))
		enqueue(t, s, users[len(users)-1])
	}
	s.client.HSet(ctx, queueOfX, "lockd:EXPIRED:1::", "1 1 1000")
	for _, u := range append(users, storetest.User(t, s.url(), longTTL)) {
		l, err := u.Inspect(ctx, "x")
		require.NoError(t, err)
		var labels []string
		for _, w := range l.Waiters {
			labels = append(labels, w.Label)
		}
		assert.Equal(t, []string{"first: a", "second", "third"}, labels)
	}
}

func TestListReadsNoPermanentKey(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	require.NoError(t, s.client.Eval(ctx, "for i = 1, 12000 do redis.call('SET', i, 'data') end return 0", nil).Err())
	s.client.Set(ctx, "cached", "data", time.Hour)
	u := storetest.User(t, s.url(), longTTL)
	storetest.Hold(t, u.All(lockapi.Exclusive("x"), lockapi.Shared("y")))
	locks, err := storetest.List(ctx, u, "")
	require.NoError(t, err)
	assert.Len(t, locks, 2)
	assert.Less(t, s.calls("getrange"), 10)
}

// A record has the lock's name.
func TestForeignKeyIsNamed(t *testing.T) {
	t.Parallel()
	const named = `Redis key "app:cart" (keep locks apart with ?prefix=`
	s, ctx := startServer(t), storetest.Context(t)
	s.client.HSet(ctx, "app:cart", "total", 5)
	log := make(lines, 100)
	logger := slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	u := storetest.User(t, s.url()+"?prefix=app:&durable=true", lockapi.Options{TTL: time.Minute, Logger: logger})
	l, err := u.Inspect(ctx, "cart")
	require.NoError(t, err)
	assert.Contains(t, l.Holders[0].Label, named)

	kit.WaitFor(t, "a wait ends in the queue", func() bool {
		brief, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		_, err = u.Mutex("cart").Acquire(brief)
		return errors.Is(err, lockapi.ErrNotAcquired)
	})
	assert.ErrorContains(t, err, named)
	assert.Contains(t, <-log, "prefix=")
}
