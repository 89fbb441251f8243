package lockapi_test

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
)

type requestKey struct{}

func TestContextFollowsItsParentAndItsGrant(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		brief, cancel := g.Context(context.WithValue(w.Timeout(time.Second), requestKey{}, "trace"))
		defer cancel()
		long, cancel := g.Context(w.Ctx)
		defer cancel()
		assert.Equal(t, "trace", brief.Value(requestKey{}))
		time.Sleep(2 * time.Second)
		assert.ErrorIs(t, brief.Err(), context.DeadlineExceeded)
		assert.NoError(t, long.Err())
		assert.NoError(t, g.Err())

		l.Cut()
		<-g.Done()
		assert.ErrorIs(t, context.Cause(long), lockapi.ErrLost)
		assert.ErrorIs(t, g.Err(), lockapi.ErrLost)
		late, cancel := g.Context(w.Ctx)
		defer cancel()
		assert.ErrorIs(t, context.Cause(late), lockapi.ErrLost)
		l.Heal()

		released := w.Acquire(c.Mutex("y"))
		w.Release(released)
		<-released.Done()
		assert.ErrorIs(t, released.Err(), lockapi.ErrNotHeld)
	})
}

// A leader derives a context for each request.
//
//fault:canceled-context-is-kept
func TestGrantForgetsEndedContexts(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		serve := func(forgetsCancel bool) weak.Pointer[[1024]byte] {
			body := new([1024]byte)
			request, end := context.WithCancel(context.WithValue(context.Background(), requestKey{}, body))
			defer end()
			if _, cancel := g.Context(request); !forgetsCancel {
				cancel()
			}
			return weak.Make(body)
		}
		canceled, forgotten := serve(false), serve(true)
		synctest.Wait()
		runtime.GC()
		assert.Nil(t, canceled.Value())
		assert.Nil(t, forgotten.Value())
		assert.NoError(t, g.Err())
	})
}

func TestContextIsNestedInItsParentsGrantsToo(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		first, cancel := w.Acquire(c.Mutex("x")).Context(w.Ctx)
		defer cancel()
		both, cancel := w.Acquire(c.Mutex("y")).Context(first)
		defer cancel()
		assert.ErrorIs(t, errorOf(c.Mutex("x").TryAcquire(both)), lockapi.ErrDeadlock)
		assert.ErrorIs(t, errorOf(c.Mutex("y").TryAcquire(both)), lockapi.ErrDeadlock)
	})
}

func TestGoroutineLeavesItsParentsNesting(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		var followUp *lockapi.Pending
		require.NoError(t, c.Mutex("x").Do(w.Ctx, func(ctx context.Context, _ lockapi.Token) error {
			followUp = c.Mutex("x").AcquireAsync(lockapi.Within(context.WithoutCancel(ctx), ""))
			synctest.Wait()
			return nil
		}))
		assert.NoError(t, errorOf(followUp.Result()))
	})
}

// These calls end the grant, and so cancel its contexts before their commands have a response.
func TestGrantEndsUnderItsOwnContext(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		writer := w.Acquire(c.Mutex("x"))
		l.Cut()
		time.AfterFunc(time.Second, l.Heal)
		writing, cancel := writer.Context(w.Ctx)
		defer cancel()
		reader, err := writer.Downgrade(writing)
		require.NoError(t, err)

		l.Cut()
		time.AfterFunc(time.Second, l.Heal)
		reading, cancel := reader.Context(w.Ctx)
		defer cancel()
		assert.NoError(t, reader.Release(reading))
	})
}
