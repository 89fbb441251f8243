package lockapi_test

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
)

var errWork = errors.New("the work failed")

// forceRelease releases a lock as an operator would.
func (w *world) forceRelease(name string) {
	w.T.Helper()
	operator, _ := w.Agent()
	r, err := operator.Force(w.Ctx, name, 0, 0, 0)
	require.NoError(w.T, err)
	require.Equal(w.T, api.StatusOK, r.Status, "force release: "+r.Status.String())
}

// uncalled returns a function that Do must not call.
func uncalled(t *testing.T) func(context.Context, lockapi.Token) error {
	return func(context.Context, lockapi.Token) error {
		t.Error("the function ran without the lock")
		return nil
	}
}

func TestDoHoldsWhatEachHandleNames(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		holds := func(mode lockapi.Mode) func(context.Context, lockapi.Token) error {
			return func(ctx context.Context, token lockapi.Token) error {
				holders, err := c.Mutex("a").Holders(ctx)
				require.NoError(t, err)
				require.Len(t, holders, 1, "the token is not the holder's")
				require.Equal(t, token, holders[0].Token, "the token is not the holder's")
				require.Equal(t, mode, holders[0].Mode, "the lock is not held as "+string(mode))
				return nil
			}
		}
		require.NoError(t, c.Mutex("a").Do(w.Ctx, holds(lockapi.ModeExclusive)))
		require.NoError(t, c.RWMutex("a").Do(w.Ctx, holds(lockapi.ModeExclusive)))
		require.NoError(t, c.RWMutex("a").RDo(w.Ctx, holds(lockapi.ModeShared)))
		require.NoError(t, c.Semaphore("a", 3).Do(w.Ctx, 2, holds(lockapi.ModePermits)))
		both := c.All(lockapi.Exclusive("b"), lockapi.Shared("a"))
		require.NoError(t, both.Do(w.Ctx, func(ctx context.Context, held []lockapi.HeldLock) error {
			return holds(lockapi.ModeShared)(ctx, held[1].Token)
		}))
		w.WantIdle("a")

		assert.ErrorIs(t, c.Mutex("").Do(w.Ctx, uncalled(t)), lockapi.ErrInvalid)
		assert.ErrorIs(t, c.Semaphore("a", 3).Do(w.Ctx, 4, uncalled(t)), lockapi.ErrInvalid)
		assert.ErrorIs(t, c.All().Do(w.Ctx, nil), lockapi.ErrInvalid)
	})
}

func TestDoReleasesAndReportsTheRunHoweverItEnds(t *testing.T) {
	for name, c := range map[string]struct {
		work     func(cancel func()) error
		want     error
		recorded job.Result
	}{
		"success":       {func(func()) error { return nil }, nil, job.OK},
		"error":         {func(func()) error { return errWork }, errWork, job.Failed},
		"panic":         {func(func()) error { panic(errWork) }, errWork, job.Failed},
		"Goexit":        {goexit, nil, job.Failed},
		"ended context": {cancelAndSucceed, nil, job.OK},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				client, _ := w.Client(lockapi.Options{})
				ctx, cancel := context.WithCancel(w.Ctx)
				defer cancel()
				var got any
				var work context.Context
				go func() {
					defer func() {
						if p := recover(); p != nil {
							got = p
						}
					}()
					_, got = client.Job("a", job.Spec{}).Tick(ctx, func(ctx context.Context, _ lockapi.Token) error {
						work = ctx
						return c.work(cancel)
					})
				}()
				w.WantIdle("a")
				if got != any(c.want) {
					t.Fatalf("got %#v, want %#v itself", got, c.want)
				}
				require.Error(t, work.Err(), "the context outlives the grant")
				recorded, err := client.InspectJob(w.Ctx, "a")
				require.NoError(t, err)
				require.Equal(t, c.recorded, recorded.Runs[0].Result, "recorded as "+string(recorded.Runs[0].Result))
			})
		})
	}
}

func goexit(func()) error {
	runtime.Goexit()
	return nil
}

func cancelAndSucceed(cancel func()) error {
	cancel()
	return nil
}

//fault:do-ignores-loss
func TestDoReportsALoss(t *testing.T) {
	for _, result := range []error{nil, errWork} {
		inWorld(t, func(t *testing.T, w *world) {
			c, line := w.Client(lockapi.Options{})
			m := c.Mutex("a")
			err := m.Do(w.Ctx, func(ctx context.Context, _ lockapi.Token) error {
				line.Cut()
				<-ctx.Done()
				assert.ErrorIs(t, context.Cause(ctx), lockapi.ErrLost, "the context's cause")
				return result
			})
			assert.ErrorIs(t, err, lockapi.ErrLost)
			require.Equal(t, result != nil, errors.Is(err, errWork), "the function's error is not inspectable")
		})
	}
}

// Only the response to the release can show that an operator ended the grant.
func TestDoReportsALossThatTheClientMissed(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, line := w.Client(lockapi.Options{})
		err := c.Mutex("a").Do(w.Ctx, func(context.Context, lockapi.Token) error {
			line.Behave(nil, func(api.Outcome) bool { return false })
			w.forceRelease("a")
			return nil
		})
		assert.ErrorIs(t, err, lockapi.ErrLost)
	})
}

func TestCloseUnderDoTakesEffectAfterwards(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		kept, began := w.Acquire(c.Mutex("kept")), time.Now()
		require.NoError(t, c.Mutex("a").Do(w.Ctx, func(ctx context.Context, _ lockapi.Token) error {
			assert.ErrorContains(t, c.Close(ctx), "still runs")
			assert.ErrorIs(t, context.Cause(ctx), lockapi.ErrClosed)
			return kept.Err()
		}))
		<-kept.Done()
		assert.Zero(t, time.Since(began), "Close has waited for its own caller")
	})
}

//fault:close-releases-under-work
func TestCloseWaitsForTheFunction(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		rival, _ := w.Client(lockapi.Options{})
		began, finish, done := make(chan struct{}), make(chan struct{}), make(chan error)
		go func() {
			done <- c.Mutex("a").Do(w.Ctx, func(ctx context.Context, _ lockapi.Token) error {
				close(began)
				<-ctx.Done()
				<-finish
				return context.Cause(ctx)
			})
		}()
		<-began
		short, cancel := context.WithTimeout(w.Ctx, time.Minute)
		defer cancel()
		assert.ErrorIs(t, c.Close(short), context.DeadlineExceeded)
		_, err := rival.Mutex("a").TryAcquire(w.Ctx)
		assert.ErrorIs(t, err, lockapi.ErrNotAcquired)
		assert.ErrorIs(t, c.Mutex("b").Do(w.Ctx, uncalled(t)), lockapi.ErrClosed)

		close(finish)
		require.NoError(t, c.Close(w.Ctx))
		for _, name := range []string{"a", "b"} {
			_, err = rival.Mutex(name).TryAcquire(w.Ctx)
			assert.NoError(t, err)
		}
		assert.ErrorIs(t, <-done, lockapi.ErrClosed)
	})
}

func TestDoDerivesANestedContext(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		type key struct{}
		caller, cancel := context.WithCancelCause(context.WithValue(w.Ctx, key{}, "value"))
		defer cancel(nil)
		require.NoError(t, c.Mutex("outer").Do(caller, func(ctx context.Context, _ lockapi.Token) error {
			return c.Mutex("inner").Do(ctx, func(ctx context.Context, _ lockapi.Token) error {
				require.Equal(t, "value", ctx.Value(key{}), "the caller's values are missing")
				assert.ErrorIs(t, c.Mutex("outer").Do(ctx, uncalled(t)), lockapi.ErrDeadlock)
				assert.ErrorIs(t, c.Mutex("inner").Do(ctx, uncalled(t)), lockapi.ErrDeadlock)
				cancel(errWork)
				assert.ErrorIs(t, context.Cause(ctx), errWork)
				return nil
			})
		}))
	})
}

func TestDoRejectsAnEndedGrant(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		released := w.Acquire(c.Mutex("a"))
		w.Release(released)
		assert.ErrorIs(t, released.Do(w.Ctx, uncalled(t)), lockapi.ErrNotHeld)

		forced := w.Acquire(c.Mutex("a"))
		w.forceRelease("a")
		synctest.Wait()
		assert.ErrorIs(t, forced.Do(w.Ctx, uncalled(t)), lockapi.ErrLost)

		expired := w.Acquire(c.Mutex("a"))
		w.Stall(ttl) // no timer has fired
		assert.ErrorIs(t, expired.Do(w.Ctx, uncalled(t)), lockapi.ErrLost)
	})
}

func TestLossDoesNotPassForAShutdown(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		err := c.Mutex("a").Do(w.Ctx, func(ctx context.Context, _ lockapi.Token) error {
			l.Cut()
			defer l.Heal()
			return hangs(ctx)
		})
		assert.ErrorIs(t, err, lockapi.ErrLost)
		assert.NotErrorIs(t, err, context.Canceled)
	})
}

func TestCloseEndsAWaitThatBlocksItsFunction(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		rival, _ := w.Client(lockapi.Options{})
		w.Acquire(rival.Mutex("b"))
		go func() {
			_ = c.Mutex("a").Do(w.Ctx, func(context.Context, lockapi.Token) error {
				assert.ErrorIs(t, errorOf(c.Mutex("b").Acquire(w.Ctx)), lockapi.ErrClosed)
				return nil
			})
		}()
		synctest.Wait()
		assert.NoError(t, c.Close(context.Background()))
	})
}
