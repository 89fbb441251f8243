//go:build external

package redis_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/redis"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// queueOfX is the queue key of the name x. Tests write to it to simulate rare failures.
const queueOfX = "lockd:queue:x"

// enqueue makes a client wait for x, and returns the id of its position.
func enqueue(t *testing.T, s *server, u *lockapi.Client) (waiting *lockapi.Pending, id string) {
	t.Helper()
	ctx := storetest.Context(t)
	before := s.client.HKeys(ctx, queueOfX).Val()
	waiting = u.Mutex("x").AcquireAsync(ctx)
	kit.WaitFor(t, "it is in the queue", func() bool {
		for _, id = range s.client.HKeys(ctx, queueOfX).Val() {
			if !slices.Contains(before, id) {
				channel := handoffChannel(id)
				return s.client.PubSubNumSub(ctx, channel).Val()[channel] == 1 // it has subscribed to handoffs
			}
		}
		return false
	})
	return waiting, id
}

// addPosition adds a long-lived position at the head of the queue.
func addPosition(t *testing.T, s *server, id string) {
	t.Helper()
	ends := time.Now().Add(time.Hour).UnixMilli()
	require.NoError(t, s.client.HSet(storetest.Context(t), queueOfX, id, fmt.Sprintf("1 %d 3600000", ends)).Err())
}

func processOf(id string) string { return strings.Join(strings.Split(id, ":")[:2], ":") }

func handoffChannel(id string) string { return "lockd:released:" + processOf(id) }

// Processes get a lock in request order. The key is never free in between.
func TestOrderOfProcesses(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	held, err := storetest.User(t, s.url(), lockapi.Options{}).Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	var all []*lockapi.Pending
	for range 4 {
		waiting, _ := enqueue(t, s, storetest.User(t, s.url(), lockapi.Options{}))
		all = append(all, waiting)
	}
	newcomer := storetest.User(t, s.url(), lockapi.Options{})
	for i, waiting := range all {
		require.NoError(t, held.Release(ctx))
		if _, err := newcomer.Mutex("x").TryAcquire(ctx); !errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("a newcomer, before number %d: %v", i, err)
		}
		if set, err := s.client.SetNX(ctx, "x", "theirs", 0).Result(); set || err != nil {
			t.Errorf("SET NX, before number %d: %v, %v", i, set, err)
		}
		next, err := waiting.Result()
		if err != nil || next.Token <= held.Token {
			t.Fatalf("number %d: %+v, %v; want a token greater than %d", i, next, err, held.Token)
		}
		held = next
	}
}

// A waiter that has given up or died does not block the others.
func TestDepartedWaiters(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	held, err := storetest.User(t, s.url(), lockapi.Options{}).Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	impatient, cancel := context.WithCancel(ctx)
	u := storetest.User(t, s.url(), lockapi.Options{TTL: time.Minute}) // too long to wait for
	waiting := u.Mutex("x").AcquireAsync(impatient)
	kit.WaitFor(t, "it is in the queue", func() bool { return s.client.HLen(ctx, queueOfX).Val() == 1 })
	cancel()
	_, err = waiting.Result()
	assert.ErrorIs(t, err, context.Canceled, "a wait that was given up")

	last, id := enqueue(t, s, u)
	addPosition(t, s, processOf(id)+":999999::") // like a delayed request that the process has forgotten
	addPosition(t, s, "lockd:DEAD:1::")
	require.NoError(t, held.Release(ctx))
	_, err = last.Result()
	assert.NoError(t, err, "after places of the gone, which would have the lock for an hour")
}

// A waiter that finds the lock free without a handoff leaves the queue. Otherwise, if it lost the
// lock, it could be handed the lock again after another holder, and would renew it without noticing
// the gap.
func TestHolderLeavesQueue(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	s.client.Set(ctx, "x", "theirs", 0)
	waiting, id := enqueue(t, s, storetest.User(t, s.url(), lockapi.Options{}))
	s.client.Del(ctx, "x") // without a message, as when it expires
	_, err := waiting.Result()
	require.NoError(t, err)
	s.client.Del(ctx, "x")
	other, err := storetest.User(t, s.url(), lockapi.Options{}).Mutex("x").TryAcquire(ctx)
	require.NoError(t, err)
	require.NoError(t, other.Release(ctx))
	if value := s.client.Get(ctx, "x").Val(); strings.HasPrefix(value, id) {
		t.Errorf("the key belongs to the first holder again: %q", value)
	}
}

// If the handoff message is lost, the next poll finds the lock.
func TestLostMessage(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	s.client.Set(ctx, "x", "theirs", 0)
	waiting, id := enqueue(t, s, storetest.User(t, s.url(), lockapi.Options{}))
	s.client.HDel(ctx, queueOfX, id)
	s.client.Set(ctx, "x", id+"77", time.Minute)
	if g, err := waiting.Result(); err != nil || g.Token != 77 {
		t.Errorf("%+v, %v; want the token 77", g, err)
	}
}

// A handoff message is ignored if its key has expired and another client holds the lock.
func TestLateMessage(t *testing.T) {
	t.Parallel()
	s, ctx := startServer(t), storetest.Context(t)
	_, err := storetest.User(t, s.url(), lockapi.Options{}).Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	late := s.client.Get(ctx, "lockd:token").Val() // an earlier or the current holder's token
	waiting, id := enqueue(t, s, storetest.User(t, s.url(), lockapi.Options{}))
	kit.WaitFor(t, "the message is heard", func() bool {
		return s.client.Publish(ctx, handoffChannel(id), "x\x00"+id+late).Val() == 1
	})
	select {
	case <-waiting.Done():
		g, err := waiting.Result()
		t.Errorf("two hold the lock: %+v, %v", g, err)
	case <-time.After(2 * time.Second): // long enough for several polls
	}
}

// However slow a message is, the key outlives the client's local lease: one TTL from the response.
func TestSlowMessage(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	const ttl = 3 * time.Second
	usual := *redis.PollAfter
	*redis.PollAfter = time.Minute // a poll would set the key again
	defer func() { *redis.PollAfter = usual }()
	for range 3 {
		s.client.Set(ctx, "x", "theirs", 0)
		u := storetest.User(t, s.url(), lockapi.Options{TTL: ttl})
		waiting, id := enqueue(t, s, u)
		token := tokenAhead()
		s.client.HDel(ctx, queueOfX, id)
		s.client.Set(ctx, "x", fmt.Sprint(id, token), ttl+ttl/4)
		time.Sleep(ttl * 3 / 8)
		sent := time.Now()
		s.client.Publish(ctx, handoffChannel(id), fmt.Sprint("x\x00", id, token))
		g, err := waiting.Result()
		require.NoError(t, err)
		if left := s.client.PTTL(ctx, "x").Val(); left < ttl-time.Since(sent) {
			t.Errorf("the key ends in %s, %s after the message", left, time.Since(sent))
		}
		assert.NoError(t, g.Release(ctx))
	}
}

// Lost replies and retried scripts never grant a lock twice, even with handoffs.
func TestLostRepliesInAQueue(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	p := startLossy(t, s.address)
	inside, last := 0, uint64(0)
	var all sync.WaitGroup
	var clients []*lockapi.Client
	for range 4 {
		c, err := lockapi.Open(ctx, "redis://"+p.address, lockapi.Options{})
		require.NoError(t, err)
		defer c.Close(ctx)
		clients = append(clients, c)
	}
	for i, c := range clients {
		all.Go(func() {
			for k := range 30 {
				g, err := c.Mutex("x").Acquire(ctx)
				if err != nil {
					t.Errorf("acquire: %v", err)
					return
				}
				inside++
				if inside != 1 || uint64(g.Token) <= last {
					t.Errorf("%d are inside, with token %d after %d", inside, g.Token, last)
				}
				last = uint64(g.Token)
				if (i+k)%3 == 0 {
					p.lose.Store(1) // the next reply
				}
				time.Sleep(time.Millisecond)
				inside--
				assert.NoError(t, g.Release(ctx), "release")
			}
		})
	}
	all.Wait()
	p.lose.Store(0)
}

// Waiters that cannot receive a handoff (readers and multi-name acquires) are not starved by the
// queue.
func TestOthersInAQueue(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	busy, stop := context.WithCancel(ctx)
	var all sync.WaitGroup
	for range 3 {
		u := storetest.User(t, s.url(), lockapi.Options{})
		all.Go(func() {
			for busy.Err() == nil {
				g, err := u.Mutex("x").Acquire(ctx)
				if err != nil {
					t.Error(err)
					return
				}
				assert.NoError(t, g.Release(ctx))
			}
		})
	}
	u := storetest.User(t, s.url(), lockapi.Options{})
	for range 5 {
		for _, wants := range []*lockapi.All{u.All(lockapi.Shared("x")),
			u.All(lockapi.Exclusive("x"), lockapi.Exclusive("y"))} {
			g, err := wants.Acquire(ctx)
			require.NoError(t, err)
			assert.NoError(t, g.Release(ctx))
		}
	}
	stop()
	all.Wait()
}

// A queued writer gets the lock when the last reader leaves, not the first.
func TestWriterBehindReaders(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	var readers []*lockapi.Grant
	for range 2 {
		g, err := storetest.User(t, s.url(), lockapi.Options{}).RWMutex("x").RAcquire(ctx)
		require.NoError(t, err)
		readers = append(readers, g)
	}
	waiting, id := enqueue(t, s, storetest.User(t, s.url(), lockapi.Options{}))
	require.NoError(t, readers[0].Release(ctx))
	if n := s.client.Exists(ctx, "x").Val(); n != 1 || !s.client.HExists(ctx, queueOfX, id).Val() {
		t.Error("the writer is no longer queued, or the other reader has lost the lock")
	}
	require.NoError(t, readers[1].Release(ctx))
	if value := s.client.Get(ctx, "x").Val(); !strings.HasPrefix(value, id) {
		t.Errorf("after the last reader, the key is %q", value)
	}
	if g, err := waiting.Result(); err != nil || g.Token <= readers[1].Token {
		t.Errorf("%+v, %v; want a token greater than %d", g, err, readers[1].Token)
	}
}

// awaitSubscriber waits until the only process in x's queue can receive a handoff, and returns the
// id of its position.
func awaitSubscriber(t *testing.T, s *server) string {
	t.Helper()
	ids := s.client.HKeys(t.Context(), queueOfX).Val()
	require.Len(t, ids, 1)
	channel := handoffChannel(ids[0])
	kit.WaitFor(t, "it has subscribed", func() bool {
		return s.client.PubSubNumSub(t.Context(), channel).Val()[channel] == 1
	})
	return ids[0]
}
