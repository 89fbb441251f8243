//go:build external

package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
)

// A guarded lock and the key of its name exclude each other, both ways.
func TestExclusion(t *testing.T) {
	w := newWorld(t)
	grant := w.acquire("lock:a")
	if w.setNX("lock:a") {
		t.Fatal("a client of Redis has got the key of a lock that is held")
	}
	if value := w.value("lock:a"); !strings.HasPrefix(value, "lockd:") {
		t.Errorf("the key is %q", value)
	}
	w.release(grant)
	kit.WaitFor(t, "the key is free", func() bool { return w.setNX("lock:a") })

	if _, err := w.client.Mutex("lock:a").TryAcquire(w.ctx); !errors.Is(err, lockapi.ErrNotAcquired) {
		t.Fatalf("the key is a client's of Redis, and an attempt to acquire the lock gets: %v", err)
	}
	pending := w.acquireLater("lock:a")
	kit.WaitFor(t, "the name is known to be another's", func() bool {
		return w.mirror.Metrics().Names == [stateEnd]int{Foreign: 1}
	})
	if value := w.value("lock:a"); value != "theirs" {
		t.Fatalf("the key of the other client is %q now", value)
	}
	require.NoError(t, w.redis.Client.Del(w.ctx, "lock:a").Err())
	w.release(pending())
}

// While one prefix cannot be guarded yet, the mirror serves the others, and adds it later.
func TestPrefixThatIsGuardedLater(t *testing.T) {
	w := newWorld(t)
	w.node.busy.Store(true)
	m, err := Start(w.node, Options{
		URL: w.redis.URL(), Guard: []string{"lock:", "late:"}, Follow: func() (Changes, error) { return w.node.Follow(0) },
	})
	require.NoError(t, err)
	defer m.Close()
	kit.WaitFor(t, "the mirror works", func() bool { return m.guard.Load() != nil })
	if got := w.node.Guarded(); !slices.Equal(got, []string{"lock:"}) {
		t.Errorf("%q are guarded", got)
	}
	w.node.busy.Store(false)
	kit.WaitFor(t, "all are guarded", func() bool { return len(w.node.Guarded()) == 2 })
	w.release(w.acquire("late:a"))
}

// A lock can be held far longer than its key's TTL, even while other names keep the mirror busy.
func TestHeldForLong(t *testing.T) {
	t.Parallel()
	const hold = 10 * time.Second
	w := newWorldHolding(t, hold)
	grant := w.acquire("lock:a")
	ctx, stop := context.WithCancel(w.ctx)
	var others sync.WaitGroup
	defer func() {
		stop()
		others.Wait()
	}()
	for i := range 4 {
		client := w.newClient()
		others.Go(func() {
			for ctx.Err() == nil {
				if other, err := client.Mutex(fmt.Sprint("lock:other", i)).Acquire(ctx); err == nil {
					_ = other.Release(w.ctx)
				}
			}
		})
	}
	select {
	case <-grant.Done():
		t.Fatalf("lost: %v", grant.Err())
	case <-time.After(2 * keyLife(hold)):
	}
	w.release(grant)
}

// Other names, and keys of other types, are not touched.
func TestOtherNames(t *testing.T) {
	w := newWorld(t)
	w.release(w.acquire("other"))
	require.NoError(t, w.redis.Client.HSet(w.ctx, "lock:h", "a", "b").Err())
	_, err := w.client.Mutex("lock:h").TryAcquire(w.ctx)
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "the key is a hash, and an attempt to acquire the lock gets")
	isOwn := func(key string) bool { return strings.HasPrefix(key, counterMark) || strings.Contains(key, queueMark) }
	assert.Equal(t, []string{"lock:h"}, slices.DeleteFunc(w.redis.Client.Keys(w.ctx, "*").Val(), isOwn))
}

// The lost key of a held lock is restored. If another client takes it first, the holder loses the
// lock.
func TestLostKey(t *testing.T) {
	w := newWorld(t)
	grant := w.acquire("lock:a")
	before := w.value("lock:a")
	require.NoError(t, w.redis.Client.FlushAll(w.ctx).Err())
	kit.WaitFor(t, "the key is set again", func() bool { return w.value("lock:a") == before })
	if m := w.mirror.Metrics(); m.Lost != 1 || !grant.Valid() {
		t.Errorf("%d keys lost, the grant is valid: %v", m.Lost, grant.Valid())
	}
	require.NoError(t, w.redis.Client.Set(w.ctx, "lock:a", "theirs", time.Hour).Err())
	<-grant.Done()
	if err := grant.Err(); !errors.Is(err, lockapi.ErrLost) {
		t.Errorf("the grant ended with %v", err)
	}
	if value := w.value("lock:a"); value != "theirs" {
		t.Errorf("the key of the other client is %q now", value)
	}
}

// Keyspace notifications and reconnects trigger a check without polling.
func TestNotifications(t *testing.T) {
	w := newWorld(t)
	require.NoError(t, w.redis.Client.ConfigSet(w.ctx, "notify-keyspace-events", "K$gx").Err())
	heard := newWorklist([]string{"lock:"})
	m := &Mirror{node: w.node, server: w.mirror.server, guarded: heard}
	ctx, stop := context.WithCancel(w.ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		m.listen(ctx)
	}()
	hears := func(name string) bool {
		_, marked := heard.take(batchMax)[name]
		return marked
	}
	kit.WaitFor(t, "it is heard that a key is free", func() bool {
		w.setNX("lock:a")
		w.redis.Client.Del(w.ctx, "lock:a")
		return hears("lock:a")
	})
	grant := w.acquire("lock:b")
	w.redis.Kill()
	w.redis.Restart()
	kit.WaitFor(t, "it is heard that Redis has restarted", func() bool { return hears("lock:b") })
	w.release(grant)
	stop()
	<-ended
}

// Redis stalls writes. A client gives up its guarded lock before the key can expire, other names
// are unaffected, and acquires succeed again once Redis recovers.
func TestRedisStops(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.client = w.newClientWith(lockapi.Options{TTL: time.Minute}) // no renewals during the test
	guarded, other := w.acquire("lock:a"), w.acquire("other")
	w.delayWrites()
	ends := time.UnixMilli(w.redis.Client.PExpireTime(w.ctx, "lock:a").Val().Milliseconds())
	for until := guarded.ValidUntil(); !until.IsZero(); until = guarded.ValidUntil() {
		if late := until.Sub(ends); late > 0 {
			t.Fatalf("the client will give up its lock %v after the end of its key", late)
		}
		time.Sleep(10 * time.Millisecond)
	}
	<-guarded.Done()
	if !other.Valid() {
		t.Error("a lock that is not guarded was lost, too")
	}
	w.release(other)
	w.release(w.acquire("other"))
	w.writeAgain()
	// Without this release, the client would retain the lost lock.
	require.ErrorIs(t, guarded.Release(w.ctx), lockapi.ErrLost)
	w.release(w.acquire("lock:a"))
}

// A wait that times out reports a busy lock only if Redis has said that it is busy.
func TestWaitEnds(t *testing.T) {
	w := newWorld(t)
	wait := func(until string, met func(*api.WaiterView) bool) error {
		ctx, stop := context.WithCancel(w.ctx)
		defer stop()
		pending := w.client.Mutex("lock:a").AcquireAsync(ctx)
		kit.WaitFor(t, until, func() bool {
			view, err := w.node.Inspect(w.ctx, backend.Query{Name: "lock:a"})
			return err == nil && len(view.Locks[0].Waiters) == 1 && met(&view.Locks[0].Waiters[0])
		})
		stop()
		_, err := pending.Result()
		return err
	}
	if !w.setNX("lock:a") {
		t.Fatal("the key is not free")
	}
	err := wait("the waiter is notified", func(v *api.WaiterView) bool { return v.Denied })
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "a client of Redis has the key")
	w.delayWrites()
	err = wait("it waits", func(*api.WaiterView) bool { return true })
	if !errors.Is(err, lockapi.ErrUnavailable) || errors.Is(err, lockapi.ErrNotAcquired) {
		t.Errorf("Redis does not answer: %v", err)
	}
	w.writeAgain()
}

// A key's TTL counts from its write. The time reported to the state machine must precede that,
// however late Redis writes.
func TestSinceIsBeforeTheWrite(t *testing.T) {
	w := newWorld(t)
	var unwritten api.Instant // before the first confirmed write was sent; w.node.mu guards it
	w.mirror.server.client.AddHook(beforeSend(func(c redis.Cmder) {
		if !slices.Contains(c.Args(), "lock:a") { // such as a probe
			return
		}
		w.node.mu.Lock()
		defer w.node.mu.Unlock()
		if len(w.node.confirmed) == 0 {
			view, err := w.node.Inspect(w.ctx, backend.Query{Name: "lock:a"})
			assert.NoError(t, err)
			unwritten = view.At
		}
	}))
	w.release(w.acquire("lock:a"))
	w.node.mu.Lock()
	defer w.node.mu.Unlock()
	require.LessOrEqual(t, w.node.confirmed[0].Since, unwritten)
}

// A beforeSend sees each command before Redis does.
type beforeSend func(redis.Cmder)

func (beforeSend) DialHook(next redis.DialHook) redis.DialHook { return next }

func (beforeSend) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (see beforeSend) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, c redis.Cmder) error {
		see(c)
		return next(ctx, c)
	}
}

// A Redis client gets a name even though the cluster's queue for it is never empty.
func TestQueueLeavesTheKeyFree(t *testing.T) {
	w := newWorld(t)
	ctx, stop := context.WithCancel(w.ctx)
	ended := make(chan struct{})
	const clients = 3
	for range clients {
		client := w.newClient()
		go func() {
			defer func() { ended <- struct{}{} }()
			for ctx.Err() == nil {
				grant, err := client.Mutex("lock:a").Acquire(w.ctx)
				if err != nil {
					t.Error(err)
					return
				}
				time.Sleep(time.Millisecond)
				_ = grant.Release(w.ctx)
			}
		}()
	}
	kit.WaitFor(t, "there is a queue", func() bool {
		view, err := w.node.Inspect(w.ctx, backend.Query{Name: "lock:a"})
		return err == nil && len(view.Locks[0].Waiters) == clients-1
	})
	for !w.setNX("lock:a") {
		time.Sleep(20 * time.Millisecond)
	}
	require.NoError(t, w.redis.Client.Del(w.ctx, "lock:a").Err())
	stop()
	for range clients {
		<-ended
	}
}

// When a prefix is no longer guarded, waiters and holders continue without keys.
func TestGuardEnds(t *testing.T) {
	w := newWorld(t)
	grant := w.acquire("lock:a")
	if !w.setNX("lock:b") {
		t.Fatal("the key is not free")
	}
	pending := w.acquireLater("lock:b")
	kit.WaitFor(t, "a client waits", func() bool { return w.mirror.Metrics().Names[Foreign] == 1 })
	r, err := w.node.Do(w.ctx, api.Command{Op: api.OpGuard, Nonce: backend.NewNonce()})
	if err != nil || r.Status != api.StatusOK {
		t.Fatalf("got %v, %v; want %v", r.Status, err, api.StatusOK)
	}
	w.release(pending())
	w.release(grant)
}
