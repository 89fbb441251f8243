package locktest_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/locktest"
	"github.com/lockd-io/lockd/test/kit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// inAndOutOfBubble runs f in real and in virtual time.
func inAndOutOfBubble(t *testing.T, f func(t *testing.T)) {
	t.Run("real time", f)
	t.Run("bubble", func(t *testing.T) { synctest.Test(t, f) })
}

func acquire(t *testing.T, f func(context.Context) (*lockapi.Grant, error)) *lockapi.Grant {
	t.Helper()
	g, err := f(t.Context())
	require.NoError(t, err)
	return g
}

func TestALossIsVisibleWhenLoseReturns(t *testing.T) {
	inAndOutOfBubble(t, func(t *testing.T) {
		locks := locktest.New(t)
		c := locks.Client()
		for range 100 {
			for name, m := range map[string]*lockapi.Mutex{
				"plain":   c.Mutex("plain"),
				"minimum": c.Mutex("minimum").WithMinHold(time.Hour),
			} {
				err := m.Do(t.Context(), func(ctx context.Context, _ lockapi.Token) error {
					derived, cancel := context.WithCancel(ctx)
					defer cancel()
					locks.Lose(name)
					require.ErrorIs(t, context.Cause(derived), lockapi.ErrLost, name)
					return nil
				})
				require.ErrorIs(t, err, lockapi.ErrLost, name)
			}
		}
	})
}

func TestLoseEndsEveryHoldOfOneLock(t *testing.T) {
	inAndOutOfBubble(t, func(t *testing.T) {
		locks := locktest.New(t)
		one, two := locks.Client(), locks.Client()
		other := acquire(t, one.Mutex("other").Acquire)
		reentrant := one.RWMutex("a").WithReentrantOwner("me")
		readers := []*lockapi.Grant{
			acquire(t, reentrant.RAcquire), acquire(t, reentrant.RAcquire), acquire(t, two.RWMutex("a").RAcquire),
			acquire(t, two.All(lockapi.Exclusive("b"), lockapi.Shared("a")).Acquire),
		}
		writer := one.Mutex("a").AcquireAsync(t.Context())
		_, err := writer.Position(t.Context())
		require.NoError(t, err)

		locks.Lose("a")
		for _, g := range readers {
			require.False(t, g.Valid(), "a reader has kept the lock")
		}
		next, err := writer.Result()
		require.NoError(t, err)
		assert.NoError(t, next.Release(t.Context()), "the waiter")
		assert.NoError(t, other.Release(t.Context()), "another lock")
	})
}

func TestLoseEndsAMinHoldWithoutAHolder(t *testing.T) {
	inAndOutOfBubble(t, func(t *testing.T) {
		locks := locktest.New(t)
		m := locks.Client().Mutex("a").WithMinHold(time.Hour)
		require.NoError(t, acquire(t, m.Acquire).Release(t.Context()))
		locks.Lose("a")
		acquire(t, m.TryAcquire)
	})
}

func TestAPartitionedHolderLosesItsLockBeforeTheNextGetsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := locktest.New(t)
		holder := locks.Client()
		first := acquire(t, holder.Mutex("a").Acquire)
		time.Sleep(time.Hour)
		locks.Partition(holder)
		require.True(t, first.Valid(), "the lease ended early")

		second := acquire(t, locks.Client().Mutex("a").Acquire)
		assert.ErrorIs(t, first.Err(), lockapi.ErrLost)
		require.NoError(t, second.Release(t.Context()))

		locks.Heal(holder)
		acquire(t, holder.Mutex("a").TryAcquire)
		locks.Partition(holder) // must not block the cleanup
	})
}

func TestAPartitionHoldsBackAllTraffic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := locktest.New(t)
		c, other := locks.Client(), locks.Client()
		kept, lost := acquire(t, c.Mutex("kept").Acquire), acquire(t, c.Mutex("lost").Acquire)
		events := make(chan lockapi.Event, 10)
		go func() {
			for batch := range c.Watch(t.Context(), "lost", 0) {
				for _, e := range batch.All {
					events <- e
				}
			}
		}()
		synctest.Wait()
		locks.Partition(c)
		locks.Lose("lost")
		acquire(t, other.Mutex("lost").TryAcquire)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := c.Inspect(ctx, "kept")
		assert.ErrorIs(t, err, context.DeadlineExceeded)
		pending := c.Mutex("free").AcquireAsync(t.Context())
		synctest.Wait()
		acquire(t, other.Mutex("free").WithMaxHold(2*time.Second).TryAcquire)
		require.True(t, lost.Valid(), "an event crossed the partition")
		require.Empty(t, events, "an event crossed the partition")

		locks.Heal(c)
		require.True(t, kept.Valid(), "Heal did not deliver exactly the loss")
		require.False(t, lost.Valid(), "Heal did not deliver exactly the loss")
		<-events
		_, err = pending.Result()
		assert.NoError(t, err)
	})
}

// recording is a T that records errors.
type recording struct {
	*testing.T
	errors []string
}

func (r *recording) Errorf(format string, args ...any) {
	r.errors = append(r.errors, fmt.Sprintf(format, args...))
}

func TestMistakesFailTheTest(t *testing.T) {
	r := &recording{T: t}
	locks := locktest.New(r)
	acquire(t, locks.Client().Mutex("a").Acquire)
	locks.Lose("misspelled")
	locks.Lose("")
	locks.Partition(locktest.New(t).Client())
	readers := locks.Client().RWMutex("crowded")
	for range 1001 { // more than Lose can list
		acquire(t, readers.RAcquire)
	}
	locks.Lose("crowded")
	require.Len(t, r.errors, 4)
}
