//go:build external

package mirror

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/redis"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/redistest"
)

const (
	testQueue    = "lockd:queue:k"
	testPosition = "lockd:c1:0:mirror:"
	earlyEntry   = "1 9999999999999 3000" // is first, and never expires
)

func openBackend(t *testing.T, url string) *lockapi.Client {
	t.Helper()
	client, err := lockapi.Open(t.Context(), url, lockapi.Options{TTL: time.Minute})
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close(context.Background()) })
	return client
}

func subscribe(t *testing.T, r *redistest.Server, channel string) *redis.PubSub {
	t.Helper()
	subscription := r.Client.Subscribe(t.Context(), channel)
	t.Cleanup(func() { _ = subscription.Close() })
	_, err := subscription.Receive(t.Context())
	require.NoError(t, err)
	return subscription
}

// takeOne takes the key k for a waiter with turn 7.
func takeOne(t *testing.T, s *server) result {
	t.Helper()
	results, err := s.take(t.Context(), "lockd:c1:", time.Hour, []key{{"k", 7}})
	require.NoError(t, err)
	return results[0]
}

// Both sides keep getting the lock, although a redis:// client releases it only to a successor.
func TestTakesTurnsWithTheBackend(t *testing.T) {
	for _, prefix := range []string{"", "lock:"} {
		t.Run("prefix="+prefix, func(t *testing.T) {
			t.Parallel()
			w := newWorldHolding(t, holdMax)
			name := strings.TrimPrefix("lock:a", prefix)
			ctx, stop := context.WithCancel(w.ctx)
			var all sync.WaitGroup
			defer all.Wait()
			defer stop()
			var holders, old, moved atomic.Int64
			contend := func(lock *lockapi.Mutex, turns *atomic.Int64, done func() bool) {
				for ctx.Err() == nil {
					grant, err := lock.Acquire(ctx)
					if err != nil {
						continue
					}
					assert.EqualValues(t, 1, holders.Add(1))
					for !done() && ctx.Err() == nil {
						time.Sleep(5 * time.Millisecond)
					}
					turns.Add(1)
					holders.Add(-1)
					_ = grant.Release(w.ctx)
				}
			}
			hasSuccessor := func() bool { return w.redis.Client.HLen(ctx, prefix+queueMark+name).Val() >= 2 }
			url := w.redis.URL()
			if prefix != "" {
				url += "?prefix=" + prefix
			}
			for range 3 {
				lock := openBackend(t, url).Mutex(name)
				all.Go(func() { contend(lock, &old, hasSuccessor) })
			}
			kit.WaitFor(t, "the redis:// clients take turns", func() bool { return old.Load() >= 3 })
			for range 2 {
				lock := w.newClient().Mutex("lock:a")
				all.Go(func() { contend(lock, &moved, func() bool { return true }) })
			}
			for range 3 {
				for _, turns := range []*atomic.Int64{&moved, &old} {
					before := turns.Load()
					kit.WaitFor(t, "this side has a turn", func() bool { return turns.Load() > before })
				}
			}
		})
	}
}

// As the documented user, the cluster frees the key for a process ahead, and queues behind it.
func TestYieldsToTheQueue(t *testing.T) {
	r := redistest.Start(t, false)
	do(t, r, markdown.Read(t, "../../../docs/operate/redis-mirror.md").Sample("redis")+" ~k")
	s := openServer(t, "redis://lockd:PASSWORD@"+r.Address)
	c, ctx := r.Client, t.Context()
	pass := func() result {
		require.NoError(t, c.Set(ctx, "k", "lockd:c1:6", time.Hour).Err())
		return takeOne(t, s)
	}
	require.NoError(t, c.HSet(ctx, testQueue, "lockd:p:1:x:", earlyEntry, "lockd:p:2:x:", "0 1 3000").Err())
	require.Equal(t, result{value: keyPassed}, pass(), "the process is dead")

	process := subscribe(t, r, "lockd:released:lockd:p")
	require.Equal(t, result{value: keyInUse}, pass())
	require.Zero(t, c.Exists(ctx, "k").Val())
	require.Regexp(t, `^\d{16} \d{13} 3000$`, c.HGet(ctx, testQueue, testPosition).Val())
	require.Equal(t, "k\x00lockd:p:1:x:0", (<-process.Channel()).Payload)

	results, err := s.take(ctx, "lockd:c1:", time.Hour, nil, key{"k", 7})
	require.NoError(t, err)
	require.Equal(t, []result{{value: keyTaken}}, results, "a holder's lost key is restored regardless")

	require.NoError(t, c.HSet(ctx, testQueue, "others", earlyEntry).Err())
	others := subscribe(t, r, "lockd:released:k")
	results, err = s.drop(ctx, "lockd:c1:", []key{{"k", 7}})
	require.NoError(t, err)
	require.Equal(t, []result{{value: 1}}, results)
	require.False(t, c.HExists(ctx, testQueue, testPosition).Val(), "the cluster has left")
	require.Equal(t, "k\x00lockd:p:1:x:0", (<-process.Channel()).Payload)
	require.Empty(t, (<-others.Channel()).Payload)

	require.NoError(t, c.HSet(ctx, testQueue, testPosition, "0 1 3000 appended").Err())
	require.NoError(t, c.Set(ctx, "k", "theirs", 0).Err())
	require.Equal(t, result{value: keyInUse}, takeOne(t, s))
	require.Regexp(t, `^0 \d{13} 3000 appended$`, c.HGet(ctx, testQueue, testPosition).Val(), "extended")
	require.Equal(t, result{value: keyPassed}, pass(), "the cluster is first")
	require.False(t, c.HExists(ctx, testQueue, testPosition).Val())
}

// The cluster is first in the queue when a redis:// client releases. Whatever has become of the
// leader and its waiter, the next redis:// client gets the lock.
func TestHandoffToTheCluster(t *testing.T) {
	for _, fate := range []string{"dead", "paused", "the waiter has left", "the waiter gets it"} {
		t.Run(fate, func(t *testing.T) {
			t.Parallel()
			s, r := newTestServer(t)
			c := r.Client
			ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
			defer cancel()
			grant, err := openBackend(t, r.URL()).Mutex("k").Acquire(ctx)
			require.NoError(t, err)
			require.NoError(t, c.HSet(ctx, testQueue, testPosition, earlyEntry).Err())
			next := openBackend(t, r.URL()).Mutex("k").AcquireAsync(ctx)
			if fate == "dead" {
				require.NoError(t, grant.Release(ctx))
			} else {
				leader := subscribe(t, r, "lockd:released:lockd:c1")
				if fate != "paused" { // so that only the mirror can end the handoff
					require.NoError(t, c.HSet(ctx, testQueue, testPosition, earlyEntry+"000").Err())
				}
				require.NoError(t, grant.Release(ctx))
				require.Contains(t, (<-leader.Channel()).Payload, "k\x00"+testPosition)
			}
			switch fate {
			case "the waiter has left":
				_, err = s.drop(ctx, "lockd:c1:", []key{{"k", 0}})
			case "the waiter gets it":
				require.Equal(t, result{value: keyTaken}, takeOne(t, s))
				require.Equal(t, "lockd:c1:7", c.Get(ctx, "k").Val())
				_, err = s.drop(ctx, "lockd:c1:", []key{{"k", 7}})
			}
			require.NoError(t, err)
			_, err = next.Result()
			require.NoError(t, err)
		})
	}
}

// An entry that does not parse counts as the first waiter, and its key is left to expire.
func TestLayoutUnparsableQueue(t *testing.T) {
	s, r := newTestServer(t)
	ctx := t.Context()
	for _, setup := range [][]any{
		{"set", testQueue, "unknown"},
		{"hset", testQueue, "unknown", earlyEntry},
		{"hset", testQueue, "lockd:p:1:x:", earlyEntry + "x"},
		{"hset", testQueue, "others", "1 1 0"},
	} {
		state := func() []any { return []any{r.Client.Dump(ctx, testQueue).Val(), r.Client.PTTL(ctx, testQueue).Val()} }
		require.NoError(t, r.Client.FlushAll(ctx).Err())
		require.NoError(t, r.Client.Do(ctx, setup...).Err())
		before := state()
		assert.ErrorContains(t, takeOne(t, s).err, "its queue", "%q", setup)
		assert.Equal(t, before, state(), "%q", setup)
		assert.Zero(t, r.Client.Exists(ctx, "k").Val(), "%q", setup)
	}
}
