//go:build external

package redis_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/redis"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// withoutPolls makes a missed wakeup hang. The test must not be parallel.
func withoutPolls(t *testing.T) {
	poll, ttl := *redis.PollAfter, *redis.PositionTTL
	*redis.PollAfter, *redis.PositionTTL = time.Hour, time.Hour
	t.Cleanup(func() { *redis.PollAfter, *redis.PositionTTL = poll, ttl })
}

func queueMany(t *testing.T, l storetest.AsyncLock, n int) (all []*lockapi.Pending) {
	t.Helper()
	for range n {
		all = append(all, storetest.Queue(t, l))
	}
	return all
}

// calls returns how often the server has run a command.
func (s *server) calls(command string) (n int) {
	stats := s.client.InfoMap(s.t.Context(), "commandstats")
	require.NoError(s.t, stats.Err())
	_, _ = fmt.Sscanf(stats.Item("Commandstats", "cmdstat_"+command), "calls=%d", &n) // absent if 0
	return n
}

// Neither later waiters nor newcomers overtake a waiter.
func TestOrderOfGoroutines(t *testing.T) {
	u := storetest.User(t, startServer(t).url(), longTTL)
	for name, l := range map[string]storetest.AsyncLock{
		"mutex":     u.Mutex("x"),
		"semaphore": u.All(lockapi.Permits("s", 1, 1)),
		"two locks": u.All(lockapi.Exclusive("a"), lockapi.Shared("b")),
		"redlock":   storetest.User(t, urlOf(startServers(t, 3)), longTTL).Mutex("x"),
	} {
		t.Run(name, func(t *testing.T) {
			held := storetest.Hold(t, l)
			for _, next := range queueMany(t, l, 16) {
				require.NoError(t, held.Release(t.Context()))
				l.AcquireAsync(t.Context())
				held = storetest.Granted(t, next)
			}
		})
	}
}

func TestTryDoesNotOvertake(t *testing.T) {
	m := storetest.User(t, startServer(t).url(), longTTL).Mutex("x")
	held := storetest.Hold(t, m)
	for _, next := range queueMany(t, m, 100) {
		go held.Release(t.Context())
		for range 5 {
			_, err := m.TryAcquire(t.Context())
			require.ErrorIs(t, err, lockapi.ErrNotAcquired)
		}
		held = storetest.Granted(t, next)
	}
}

// The first waiter is canceled, and the sessions of the next ones end. One release then admits all
// the rest.
func TestLineOutlivesItsFirstWaiters(t *testing.T) {
	withoutPolls(t)
	s, ctx := startServer(t), storetest.Context(t)
	held := storetest.Hold(t, storetest.User(t, s.url(), longTTL).Mutex("x"))
	b := storetest.Open(t, s.url())
	var users []*lockapi.Client
	var waiters []*lockapi.Pending
	for range 2 {
		u, err := lockapi.New(b, longTTL)
		require.NoError(t, err)
		defer u.Close(ctx)
		users = append(users, u)
		waiters = append(waiters, queueMany(t, u.All(lockapi.Shared("x")), 4)...)
	}
	waiters[0].Cancel()
	<-waiters[0].Done()
	require.NoError(t, users[0].Close(ctx))
	require.NoError(t, held.Release(ctx))
	for _, reader := range waiters[4:] {
		storetest.Granted(t, reader)
	}
}

// The first waiter needs x, whose owner waits behind it.
func TestOwnerPassesItsLine(t *testing.T) {
	withoutPolls(t)
	for _, holdsFirst := range []bool{true, false} {
		u := storetest.User(t, startServer(t).url(), longTTL)
		x, both := u.Mutex("x").WithReentrantOwner("worker"), u.All(lockapi.Exclusive("x"), lockapi.Exclusive("y"))
		y := storetest.Hold(t, u.Mutex("y"))
		_, err := both.AcquireAsync(t.Context()).Position(t.Context()) // it never times out
		require.NoError(t, err)
		if holdsFirst {
			storetest.Hold(t, x)
		}
		owner := storetest.Queue(t, both.WithReentrantOwner("worker"))
		storetest.Hold(t, x)
		require.NoError(t, y.Release(t.Context()))
		storetest.Granted(t, owner)
	}
}

func TestLinesOfProcessesAlternate(t *testing.T) {
	withoutPolls(t)
	s, ctx := startServer(t), storetest.Context(t)
	held := storetest.Hold(t, storetest.User(t, s.url(), longTTL).Mutex("x"))
	var waiters [2][]*lockapi.Pending
	for i := range waiters {
		u := storetest.User(t, s.url(), longTTL)
		first, _ := enqueue(t, s, u)
		waiters[i] = append([]*lockapi.Pending{first}, queueMany(t, u.Mutex("x"), 3)...)
	}
	for i := range 8 {
		kit.WaitFor(t, "the other process is queued", func() bool { return s.client.HLen(ctx, queueOfX).Val() > 0 })
		require.NoError(t, held.Release(ctx))
		held = storetest.Granted(t, waiters[i%2][i/2])
	}
}

// A newcomer does not wait in silence behind a waiter that Redis denies.
func TestNewcomerLearnsOfDenial(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	s.client.Set(ctx, "x", "theirs", 0)
	m := storetest.User(t, s.url(), longTTL).Mutex("x")
	waiters := queueMany(t, m, 3)
	require.NoError(t, s.client.Do(ctx, "ACL", "SETUSER", "default", "resetkeys").Err())
	kit.WaitFor(t, "a newcomer fails without waiting", func() bool {
		brief, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := m.Acquire(brief)
		return strings.Contains(fmt.Sprint(err), "NOPERM") && !errors.Is(err, context.DeadlineExceeded)
	})
	require.NoError(t, s.client.Do(ctx, "ACL", "SETUSER", "default", "allkeys").Err())
	s.client.Del(ctx, "x")
	for _, next := range waiters {
		require.NoError(t, storetest.Granted(t, next).Release(ctx))
	}
}

// A full server cannot grant a free lock to its waiter. A try must not report that lock as held.
func TestTryLearnsOfFailure(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	b := storetest.Open(t, s.url())
	u, err := lockapi.New(b, longTTL)
	require.NoError(t, err)
	defer u.Close(ctx)
	held := storetest.Hold(t, u.Mutex("x"))
	waiter := storetest.Queue(t, u.Mutex("x"))
	try := acquireX(openSession(t, b))
	require.NoError(t, s.client.ConfigSet(ctx, "maxmemory", "1").Err())
	require.NoError(t, held.Release(ctx))
	kit.WaitFor(t, "the waiter's request fails", func() bool { return b.(*redis.Backend).Stalled("x") != nil })
	_, err = b.Do(ctx, try)
	require.ErrorContains(t, err, "OOM")
	require.NoError(t, s.client.ConfigSet(ctx, "maxmemory", "0").Err())
	storetest.Granted(t, waiter)
}

// A waiter that has never asked Redis still says why it got no lock.
func TestWholeLineLearnsOfFailure(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	s.client.Set(ctx, "x", "theirs", 0)
	require.NoError(t, s.client.Do(ctx, "ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all").Err())
	m := storetest.User(t, "redis://app:secret@"+s.address, longTTL).Mutex("x")
	storetest.Queue(t, m)
	require.NoError(t, s.client.Do(ctx, "ACL", "SETUSER", "app", "off").Err())
	defer s.client.Do(ctx, "ACL", "SETUSER", "app", "on")
	require.NoError(t, s.client.ClientKillByFilter(ctx, "USER", "app").Err())
	kit.WaitFor(t, "a wait ends with the cause", func() bool {
		brief, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		_, err := m.Acquire(brief)
		return errors.Is(err, lockapi.ErrUnavailable) && strings.Contains(err.Error(), "WRONGPASS")
	})
}

func TestUnanimousRefusalIsNotRetried(t *testing.T) {
	all, ctx := startServers(t, 3), storetest.Context(t)
	for _, s := range all {
		s.client.Set(ctx, "x", "theirs", 0)
	}
	m := storetest.User(t, urlOf(all), longTTL).Mutex("x")
	kit.WaitFor(t, "a refusal costs one script", func() bool { // a straggler adds a release
		before := all[0].calls("evalsha")
		_, err := m.TryAcquire(ctx)
		require.ErrorIs(t, err, lockapi.ErrNotAcquired)
		return all[0].calls("evalsha") == before+1
	})
}

// Few readers scan the others, but enough to drop dead ones.
func TestReadersRarelyScan(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	reader := storetest.User(t, s.url(), longTTL).All(lockapi.Shared("x"))
	for range 200 {
		storetest.Hold(t, reader)
	}
	assert.Less(t, s.calls("hgetall"), 100, "about 33 are expected")
	s.client.HSet(ctx, "x", "lockd:DEAD:1::", "1 1 1")
	for s.client.HExists(ctx, "x", "lockd:DEAD:1::").Val() {
		require.NoError(t, storetest.Hold(t, reader).Release(ctx))
	}
	require.NoError(t, ctx.Err())
}
