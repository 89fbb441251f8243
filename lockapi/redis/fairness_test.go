//go:build external

package redis_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

func readX(u *lockapi.Client) *lockapi.All { return u.All(lockapi.Shared("x")) }

func TestDeadWriterHoldsBackNoReader(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	u := storetest.User(t, s.url(), longTTL)
	storetest.Hold(t, readX(u))
	addPosition(t, s, "lockd:DEAD:1::")
	_, err := readX(u).TryAcquire(ctx)
	require.NoError(t, err, "its process is not subscribed")

	_, id := enqueue(t, s, storetest.User(t, s.url(), longTTL))
	_, err = readX(u).TryAcquire(ctx)
	require.ErrorIs(t, err, lockapi.ErrNotAcquired, "it lives")

	storetest.Hold(t, u.All(lockapi.Shared("y")))
	s.client.HSet(ctx, "lockd:queue:y", id, fmt.Sprintf("1 %d 1000", time.Now().Add(-time.Second).UnixMilli()))
	_, err = u.All(lockapi.Shared("y")).TryAcquire(ctx)
	assert.NoError(t, err, "its position has expired")
}

func TestWithdrawnWriterWakesReaders(t *testing.T) {
	withoutPolls(t)
	s := startServer(t)
	u := storetest.User(t, s.url(), longTTL)
	storetest.Hold(t, readX(u))
	writer, _ := enqueue(t, s, storetest.User(t, s.url(), longTTL))
	reader := storetest.Queue(t, readX(u))
	s.awaitChannel("lockd:released:x")
	writer.Cancel()
	storetest.Granted(t, reader)
}

// A writer that never takes the lock stands for a stream of later ones.
func TestReadersPassLaterWriters(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	g := storetest.Hold(t, storetest.User(t, s.url(), longTTL).Mutex("x"))
	u := storetest.User(t, s.url(), longTTL)
	readers := queueMany(t, readX(u), 3)
	addIdleWaiter(t, s)
	for id := range s.client.HGetAll(ctx, queueOfX).Val() {
		if id != "others" {
			now := time.Now()
			s.client.HSet(ctx, queueOfX, id, fmt.Sprintf("%d %d 1000", now.UnixMicro(), now.Add(time.Hour).UnixMilli()))
		}
	}
	require.NoError(t, g.Release(ctx))
	for _, reader := range readers {
		storetest.Granted(t, reader)
	}
	_, err := readX(u).TryAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "a reader that came after the writer")
}

// Without polls, a reader that is held back hangs unless some release wakes it.
func TestReadersAndWritersMissNoWakeup(t *testing.T) {
	withoutPolls(t)
	s, ctx := startServer(t), storetest.Context(t)
	var all sync.WaitGroup
	for range 3 {
		u := storetest.User(t, s.url(), longTTL)
		for _, spec := range []lockapi.LockSpec{lockapi.Shared("x"), lockapi.Shared("x"), lockapi.Exclusive("x")} {
			all.Go(func() {
				for range 40 {
					g, err := u.All(spec).Acquire(ctx)
					if !assert.NoError(t, err) || !assert.NoError(t, g.Release(ctx)) {
						return
					}
				}
			})
		}
	}
	all.Wait()
}

// The writer waits for the enclosing grant, and so do the readers in this process's line.
//
//fault:redis-nested-reader-stays-in-line
//fault:redis-hides-nesting
func TestNestedReaderPassesWriter(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	u := storetest.User(t, s.url(), longTTL)
	g := storetest.Hold(t, readX(u))
	enqueue(t, s, storetest.User(t, s.url(), longTTL))
	storetest.Queue(t, readX(u))
	for where, inner := range map[string]*lockapi.Client{"this": u, "another": storetest.User(t, s.url(), longTTL)} {
		_, err := readX(inner).Acquire(lockapi.Within(ctx, g.Chain()))
		require.NoError(t, err, "in %s process", where)
	}
}
