//go:build external

package redis_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// addIdleWaiter puts a live process at the head of the queue, and returns its id. It never polls,
// so only another request can find the lock free.
func addIdleWaiter(t *testing.T, s *server) string {
	t.Helper()
	const id = "lockd:IDLE:1::"
	ctx := storetest.Context(t)
	subscription := s.client.Subscribe(ctx, handoffChannel(id))
	t.Cleanup(func() { _ = subscription.Close() })
	_, err := subscription.Receive(ctx)
	require.NoError(t, err)
	addPosition(t, s, id)
	return id
}

// A lock that is free without a release, as after a crash or a MinHold, goes to the first waiter,
// whichever request finds it.
func TestFreeLockGoesToFirstWaiter(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	u := storetest.User(t, s.url(), lockapi.Options{})
	first := addIdleWaiter(t, s)
	for finder, wants := range map[string][]lockapi.LockSpec{
		"writer":     {lockapi.Exclusive("x")},
		"reader":     {lockapi.Shared("x")},
		"multi-lock": {lockapi.Exclusive("a"), lockapi.Exclusive("x")},
	} {
		for _, expiredReader := range []bool{false, true} {
			s.client.Del(ctx, "x")
			if expiredReader {
				s.client.HSet(ctx, "x", "lockd:limit", 0, "lockd:GONE:1::", "1 1 1")
			}
			addPosition(t, s, first)
			g, err := u.All(wants...).TryAcquire(ctx)
			if err == nil {
				require.NoError(t, g.Release(ctx))
			}
			assert.ErrorIs(t, err, lockapi.ErrNotAcquired, finder)
			if value := s.client.Get(ctx, "x").Val(); !strings.HasPrefix(value, first) {
				t.Errorf("after a %s, the key is %q; want the first waiter's", finder, value)
			}
			require.Zero(t, s.client.Exists(ctx, "a").Val(), "a refused acquire has set a key")
		}
	}
	s.client.Del(ctx, "x")
	addPosition(t, s, first)
	_, err := u.Semaphore("x", 2).TryAcquire(ctx, 1)
	assert.ErrorIs(t, err, lockapi.ErrConflict, "a semaphore")
}

// A later waiter's poll hands the lock off too, and that waiter is next.
func TestPollKeepsOrder(t *testing.T) {
	t.Parallel()
	s, ctx := startServer(t), storetest.Context(t)
	s.client.Set(ctx, "x", "theirs", 0)
	second, _ := enqueue(t, s, storetest.User(t, s.url(), lockapi.Options{}))
	first := addIdleWaiter(t, s)
	s.client.Del(ctx, "x")
	kit.WaitFor(t, "the lock is taken", func() bool { return s.client.Exists(ctx, "x").Val() == 1 })
	if value := s.client.Get(ctx, "x").Val(); !strings.HasPrefix(value, first) {
		t.Fatalf("the key is %q; want the first waiter's", value)
	}
	s.client.Del(ctx, "x")
	storetest.Granted(t, second)
}

// While readers wait, the first writer gets no handoff. Later writers and readers still do not
// overtake it.
func TestWritersKeepOrderAmongReaders(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	u := storetest.User(t, s.url(), lockapi.Options{})
	addIdleWaiter(t, s)
	s.client.HSet(ctx, queueOfX, "others", fmt.Sprintf("2 %d 1", time.Now().Add(time.Hour).UnixMilli()))
	_, err := u.Mutex("x").TryAcquire(ctx)
	require.ErrorIs(t, err, lockapi.ErrNotAcquired, "a later writer")
	_, err = u.RWMutex("x").TryRAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "a later reader")
}

// Waiters whose process is gone, or whose position has expired, keep no request from a free lock.
func TestFreeLockSkipsDeadWaiters(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	s.client.HSet(ctx, queueOfX, addIdleWaiter(t, s), "1 1 3600000")
	addPosition(t, s, "lockd:DEAD:1::")
	_, err := storetest.User(t, s.url(), lockapi.Options{}).Mutex("x").TryAcquire(ctx)
	assert.NoError(t, err)
}
