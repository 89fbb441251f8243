//go:build external

package etcd_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// The sleeps in this file aim at an interleaving. If a busy host misses it, the tests still pass.

// farAndNear returns two processes. The lag applies to the first.
func farAndNear(t *testing.T) (far, near *lockapi.Client, lag *storetest.Lag) {
	s, o := startServers(t, 1), lockapi.Options{TTL: time.Minute}
	lag = new(storetest.Lag)
	return storetest.User(t, "etcd://"+lag.Proxy(t, s.members[0].address), o), storetest.User(t, s.url(), o), lag
}

func xAndY(c *lockapi.Client) *lockapi.All {
	return c.All(lockapi.Exclusive("x"), lockapi.Exclusive("y"))
}

func assertHigher(t *testing.T, later, earlier *lockapi.Grant) {
	t.Helper()
	if later.TokenOf("x") <= earlier.TokenOf("x") {
		t.Errorf("token %v follows %v", later.TokenOf("x"), earlier.TokenOf("x"))
	}
}

// A try creates no key while a waiter blocks it. It must not be granted without one when that
// waiter times out.
func TestTryDuringTimeout(t *testing.T) {
	far, near, lag := farAndNear(t)
	ctx := storetest.Context(t)
	reader := storetest.Hold(t, near.All(lockapi.Shared("x")))
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	writer := far.Mutex("x").AcquireAsync(short)
	time.Sleep(800 * time.Millisecond)
	lag.Set(400 * time.Millisecond)
	_, err := far.RWMutex("x").TryRAcquire(ctx)
	lag.Set(0)
	if errors.Is(err, lockapi.ErrNotAcquired) {
		return // the writer was still queued
	}
	require.NoError(t, err)
	<-writer.Done()
	require.NoError(t, reader.Release(ctx))
	_, err = near.Mutex("x").TryAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "a writer, while another process reads")
}

// While an acquire of two names is in flight, another holder comes and goes with a token above the
// revision of its keys.
func TestTokenIsOvertaken(t *testing.T) {
	far, _, lag := farAndNear(t)
	ctx := storetest.Context(t)
	first := storetest.Hold(t, far.Mutex("x"))
	waiting := storetest.Queue(t, far.Mutex("x"))
	lag.Set(300 * time.Millisecond)
	both := xAndY(far).AcquireAsync(ctx)
	time.Sleep(100 * time.Millisecond)
	var release sync.WaitGroup
	defer release.Wait()
	release.Go(func() { assert.NoError(t, first.Release(ctx)) })
	second := storetest.Granted(t, waiting)
	require.NoError(t, second.Release(ctx))
	assertHigher(t, storetest.Granted(t, both), second)
}

// A timeout grants the next waiter without a write to etcd, and so without a revision for its
// token.
func TestTokenAfterTimeout(t *testing.T) {
	far, near, lag := farAndNear(t)
	ctx := storetest.Context(t)
	unrelated := storetest.Hold(t, far.Mutex("z"))
	storetest.Hold(t, near.Mutex("y"))
	earlier := storetest.Hold(t, near.Mutex("x"))
	require.NoError(t, earlier.Release(ctx))
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	xAndY(far).AcquireAsync(short)
	time.Sleep(300 * time.Millisecond)
	waiting := far.Mutex("x").AcquireAsync(ctx)
	time.Sleep(300 * time.Millisecond)
	lag.Set(400 * time.Millisecond)
	<-short.Done()
	time.Sleep(200 * time.Millisecond)
	require.NoError(t, unrelated.Release(ctx))
	assertHigher(t, storetest.Granted(t, waiting), earlier)
}

// A holder's second key is behind our waiter, and does not block it once the first is deleted.
func TestWaiterBetweenAnOwnersKeys(t *testing.T) {
	far, near, _ := farAndNear(t)
	ctx := storetest.Context(t)
	storetest.Hold(t, near.Mutex("y"))
	held := storetest.Hold(t, near.Mutex("x").WithReentrantOwner("worker"))
	waiting := storetest.Queue(t, far.Mutex("x"))
	storetest.Queue(t, xAndY(near).WithReentrantOwner("worker"))
	_, err := far.Mutex("x").TryAcquire(ctx) // reads the whole queue
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "a try")
	require.NoError(t, held.Release(ctx))
	assertHigher(t, storetest.Granted(t, waiting), held)
}

// A mutex conflicts with a semaphore when its key is created, but no longer when the response
// arrives. Another process must not assume that it will be rejected.
func TestConflictEndsInFlight(t *testing.T) {
	far, near, lag := farAndNear(t)
	ctx := storetest.Context(t)
	first := storetest.Hold(t, far.All(lockapi.Permits("x", 1, 2)))
	lag.Set(time.Second)
	mutex := far.Mutex("x").AcquireAsync(ctx)
	time.Sleep(200 * time.Millisecond)
	lag.Set(0)
	permit := near.Semaphore("x", 2).AcquireAsync(ctx, 1)
	time.Sleep(200 * time.Millisecond)
	require.NoError(t, first.Release(ctx))
	held, err := mutex.Result()
	if errors.Is(err, lockapi.ErrConflict) {
		return // the semaphore was still held
	}
	require.NoError(t, err)
	if isOver(permit) {
		_, err = permit.Result()
		assert.ErrorIs(t, err, lockapi.ErrConflict, "a permit, while another process holds the mutex")
	}
	require.NoError(t, held.Release(ctx))
	if _, err := permit.Result(); !errors.Is(err, lockapi.ErrConflict) {
		assert.NoError(t, err, "a permit, after the release")
	}
}

// A timeout grants more readers than there are tokens. The extra ones must not get a revision that
// is another process's token.
func TestReadersGetDistinctTokens(t *testing.T) {
	far, near, lag := farAndNear(t)
	ctx := storetest.Context(t)
	storetest.Hold(t, near.All(lockapi.Shared("x")))
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	far.Mutex("x").AcquireAsync(short)
	time.Sleep(200 * time.Millisecond)
	var readers []*lockapi.Pending
	for range 12 {
		readers = append(readers, far.All(lockapi.Shared("x")).AcquireAsync(ctx))
	}
	time.Sleep(400 * time.Millisecond)
	readers = append(readers, near.All(lockapi.Shared("x")).AcquireAsync(ctx))
	lag.Set(300 * time.Millisecond)
	seen := make(map[lockapi.Token]bool)
	for _, p := range readers {
		token := storetest.Granted(t, p).Token
		if seen[token] {
			t.Errorf("two readers have token %v", token)
		}
		seen[token] = true
	}
}

func TestRandomAcquires(t *testing.T) {
	s := startServers(t, 1)
	storetest.RandomAcquires(t, func(l *storetest.Lag) string { return "etcd://" + l.Proxy(t, s.members[0].address) })
}
