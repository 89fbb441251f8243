package session_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

const maxHold = 10 * time.Minute

func (w pairWorld) detach(g *lockapi.Grant) string {
	w.T.Helper()
	ticket, err := g.Detach(w.Ctx, maxHold)
	require.NoError(w.T, err)
	return ticket
}

func (w pairWorld) resume(c *lockapi.Client, ticket string) *lockapi.Grant {
	w.T.Helper()
	return w.Take(func(ctx context.Context) (*lockapi.Grant, error) { return c.Resume(ctx, ticket) })
}

// wantDetached checks that "x" is held, and only for the ticket.
func (w pairWorld) wantDetached(ticket string) {
	w.T.Helper()
	synctest.Wait()
	_, err := w.theirs.TryAcquire(w.Ctx)
	require.ErrorIs(w.T, err, lockapi.ErrNotAcquired)
	w.Release(w.resume(w.other, ticket))
	w.WantIdle("x")
}

// stall leaves the client's commands with this op without a response. It executes them if executes
// is set. Other commands take a moment, so that a close could overtake them.
func (w pairWorld) stall(op api.Op, executes bool) {
	w.line.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
		if c.Op == api.OpAbandon || c.Op == api.OpRelease {
			time.Sleep(10 * time.Millisecond)
		}
		if c.Op != op {
			return pass()
		}
		if executes {
			_, _ = pass()
		}
		return sessiontest.Hang(ctx)
	}, nil)
}

// detaching calls Detach in the background.
func (w pairWorld) detaching(g *lockapi.Grant, d time.Duration) <-chan error {
	failed := make(chan error, 1)
	go func() {
		_, err := g.Detach(w.Ctx, d)
		failed <- err
	}()
	synctest.Wait()
	return failed
}

// withBothResults runs f with a detach that has no response, and that has executed or has not.
func withBothResults(t *testing.T, f func(t *testing.T, w pairWorld, executes bool)) {
	for name, executes := range map[string]bool{"executed": true, "not executed": false} {
		t.Run(name, func(t *testing.T) {
			inPairWorld(t, func(t *testing.T, w pairWorld) {
				w.stall(api.OpDetach, executes)
				f(t, w, executes)
			})
		})
	}
}

func TestDetachEndsGrantButNotBlock(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		var outcomes []lockapi.Outcome
		client, line := w.Client(lockapi.Options{
			OnReport: func(_ context.Context, r lockapi.Report) { outcomes = append(outcomes, r.Outcome) },
		})
		g := w.Acquire(client.Mutex("x"))
		plain, cancel := g.Context(w.Ctx)
		defer cancel()
		var ticket string
		require.NoError(t, g.Do(w.Ctx, func(ctx context.Context, _ lockapi.Token) (err error) {
			ticket, err = g.Detach(ctx, maxHold)
			require.NoError(t, err)
			require.ErrorIs(t, g.Err(), lockapi.ErrNotHeld)
			require.True(t, isClosed(g.Done()) && isClosed(plain.Done()))
			require.NoError(t, ctx.Err(), "the function must still enqueue the ticket")
			_, err = client.Mutex("x").TryAcquire(ctx)
			require.ErrorIs(t, err, lockapi.ErrNotAcquired, "no longer nested")
			return nil
		}))
		require.NoError(t, g.Release(w.Ctx))
		_, err := g.Detach(w.Ctx, maxHold)
		require.ErrorIs(t, err, lockapi.ErrNotHeld)
		require.Len(t, line.Sent(api.OpDetach, api.OpRelease, api.OpAbandon), 1)
		require.Equal(t, []lockapi.Outcome{lockapi.OutcomeAcquired, lockapi.OutcomeNotAcquired}, outcomes)
		w.WantSettled(client, line)
		require.NoError(t, client.Close(w.Ctx))
		w.wantDetached(ticket)
	})
}

func TestUnsuitableGrantIsNotDetached(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		c := w.client
		twice := c.Mutex("twice").WithReentrantOwner("o")
		outer := w.Acquire(twice)
		for why, g := range map[string]*lockapi.Grant{
			"min hold":   w.Acquire(c.Mutex("m").WithMinHold(time.Second)),
			"re-entered": w.Acquire(twice),
		} {
			_, err := g.Detach(w.Ctx, maxHold)
			require.ErrorIs(t, err, lockapi.ErrInvalid)
			require.ErrorContains(t, err, why)
			require.True(t, g.Valid())
		}
		_, err := outer.Detach(w.Ctx, 0)
		require.ErrorIs(t, err, lockapi.ErrInvalid)
		w.wantSent(api.OpDetach, 0)
		_, err = outer.Detach(w.Ctx, maxHold)
		require.ErrorIs(t, err, lockapi.ErrConflict, "only the service knows of the second grant")
		require.True(t, outer.Valid())
		w.WantSettled(c, w.line)
	})
}

func TestRefusedDetachKeepsGrant(t *testing.T) {
	for want, refusal := range map[error]struct {
		status api.Status
		err    error
	}{
		lockapi.ErrUnsupported: {status: api.StatusLevel}, lockapi.ErrLimit: {status: api.StatusLimit},
		lockapi.ErrForbidden: {err: lockapi.ErrForbidden}, lockapi.ErrUnavailable: {err: lockapi.ErrUnavailable},
	} {
		inPairWorld(t, func(t *testing.T, w pairWorld) {
			g := w.Acquire(w.mine)
			w.line.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
				if c.Op == api.OpDetach {
					return api.Result{Status: refusal.status}, refusal.err
				}
				return pass()
			}, nil)
			_, err := g.Detach(w.Timeout(time.Second), maxHold)
			require.ErrorIs(t, err, want)
			require.NotErrorIs(t, err, lockapi.ErrUnknown)
			time.Sleep(2 * maxHold)
			w.line.Heal()
			w.WantSettled(w.client, w.line)
			w.wantDetached(w.detach(g))
		})
	}
}

// One replica of a fleet executes the detach, and another refuses the retry.
func TestRefusalAfterExecutionIsUnknown(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		g := w.Acquire(w.mine)
		w.line.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			r, err := pass()
			if c.Op == api.OpDetach {
				r = api.Result{Status: api.StatusLevel}
			}
			return r, err
		}, nil)
		_, err := g.Detach(w.Ctx, maxHold)
		require.ErrorIs(t, err, lockapi.ErrUnknown)
		require.False(t, g.Valid())
		w.WantIdle("x")
	})
}

//fault:unknown-detach-stays
func TestUnknownDetachIsWithdrawn(t *testing.T) {
	withBothResults(t, func(t *testing.T, w pairWorld, _ bool) {
		g := w.Acquire(w.mine)
		err := g.Do(w.Ctx, func(ctx context.Context, _ lockapi.Token) error {
			ticket, err := g.Detach(w.Timeout(time.Second), maxHold)
			require.Empty(t, ticket)
			require.ErrorIs(t, err, lockapi.ErrUnknown)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.ErrorIs(t, context.Cause(ctx), lockapi.ErrLost)
			return nil
		})
		require.ErrorIs(t, err, lockapi.ErrLost, "the block has not handed the lock on")
		w.Release(w.Take(w.mine.TryAcquire))                             // it waits for the withdrawal
		_, _ = w.Machine.Do(w.Ctx, w.line.Sent(api.OpDetach)[0].Command) // a delayed duplicate
		w.WantIdle("x")
		w.WantSettled(w.client, w.line)
	})
}

func TestUnknownDetachOfResumer(t *testing.T) {
	withBothResults(t, func(t *testing.T, w pairWorld, executes bool) {
		ticket := w.detach(w.Acquire(w.theirs))
		_, err := w.resume(w.client, ticket).Detach(w.Timeout(time.Second), maxHold)
		require.ErrorIs(t, err, lockapi.ErrUnknown)
		require.NoError(t, w.client.Close(w.Ctx))
		if !executes {
			w.wantDetached(ticket)
		}
		w.WantIdle("x")
	})
}

func TestReleaseDuringDetach(t *testing.T) {
	withBothResults(t, func(t *testing.T, w pairWorld, _ bool) {
		resumed := func() *lockapi.Grant { return w.resume(w.client, w.detach(w.Acquire(w.theirs))) }
		for _, get := range []func() *lockapi.Grant{func() *lockapi.Grant { return w.Acquire(w.mine) }, resumed} {
			g := get()
			failed := w.detaching(g, maxHold)
			_, err := g.Detach(w.Ctx, maxHold)
			require.ErrorIs(t, err, lockapi.ErrInvalid, "one at a time")
			require.NoError(t, g.Release(w.Ctx))
			w.WantIdle("x")
			require.ErrorIs(t, <-failed, lockapi.ErrUnknown)
		}
	})
}

//fault:close-strands-detach
func TestCloseDuringDetach(t *testing.T) {
	withBothResults(t, func(t *testing.T, w pairWorld, _ bool) {
		failed := w.detaching(w.Acquire(w.mine), maxHold)
		require.NoError(t, w.client.Close(w.Ctx))
		w.WantIdle("x")
		err := <-failed
		require.ErrorIs(t, err, lockapi.ErrUnknown)
		require.ErrorIs(t, err, lockapi.ErrClosed)
	})
}

//fault:grant-outlives-detached-hold
func TestGrantEndsBeforeUnconfirmedHold(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		w.stall(api.OpDetach, true)
		g := w.Acquire(w.mine)
		done := g.Done()
		failed := w.detaching(g, time.Second)
		require.ErrorIs(t, g.Extend(w.Ctx, time.Hour), lockapi.ErrNotHeld)
		require.True(t, g.Valid(), "the detach explains that")
		w.Acquire(w.theirs)
		require.True(t, isClosed(done), "two holders")
		require.ErrorIs(t, g.Release(w.Ctx), lockapi.ErrLost)
		require.ErrorIs(t, <-failed, lockapi.ErrUnknown)
	})
}

func TestDetachIsFreedAfterItsSession(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		g := w.Acquire(w.mine)
		w.line.Behave(sessiontest.LostAnswer(api.OpDetach), nil)
		failed := w.detaching(g, maxHold)
		time.Sleep(2 * time.Minute)
		w.line.Heal()
		require.ErrorIs(t, <-failed, lockapi.ErrUnknown)
		time.Sleep(time.Minute)
		w.WantIdle("x")
	})
}

func TestDetachOfRevokedGrant(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		g := w.Acquire(w.mine)
		w.line.Behave(func(context.Context, api.Command, sessiontest.Pass) (api.Result, error) {
			return api.Result{Status: api.StatusNotHeld}, nil
		}, nil)
		for range 2 {
			_, err := g.Detach(w.Ctx, maxHold)
			require.ErrorIs(t, err, lockapi.ErrLost)
			w.wantSent(api.OpDetach, 1)
		}
	})
}

// A function that stops early often returns nil, as from a select on its context.
//
//fault:stopped-block-frees-hold
func TestStoppedFunctionLeavesHold(t *testing.T) {
	for _, cause := range []error{lockapi.ErrClosed, context.Canceled} {
		inPairWorld(t, func(t *testing.T, w pairWorld) {
			ticket := w.detach(w.Acquire(w.theirs))
			ctx, stop := context.WithCancel(w.Ctx)
			defer stop()
			if errors.Is(cause, lockapi.ErrClosed) {
				stop = func() { _ = w.client.Close(w.Ctx) }
			}
			err := w.resume(w.client, ticket).Do(ctx, func(ctx context.Context, _ lockapi.Token) error {
				go stop()
				<-ctx.Done()
				return nil
			})
			require.ErrorIs(t, err, cause)
			w.wantDetached(ticket)
		})
	}
}

func TestStoppedFunctionCanDetach(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		ticket := w.detach(w.Acquire(w.theirs))
		g := w.resume(w.client, ticket)
		ctx, stop := context.WithCancel(w.Ctx)
		defer stop()
		require.NoError(t, g.Do(ctx, func(context.Context, lockapi.Token) error {
			stop()
			ticket = w.detach(g)
			return nil
		}))
		w.wantDetached(ticket)
	})
}

//fault:failed-block-frees-hold
func TestOnlySuccessFreesHold(t *testing.T) {
	do := func(w pairWorld, g *lockapi.Grant, f func() error) {
		require.Error(w.T, g.Do(w.Ctx, func(context.Context, lockapi.Token) error { return f() }))
	}
	for name, end := range map[string]func(pairWorld, *lockapi.Grant){
		"error":        func(w pairWorld, g *lockapi.Grant) { do(w, g, func() error { return errors.New("failed") }) },
		"cancellation": func(w pairWorld, g *lockapi.Grant) { do(w, g, func() error { return context.Canceled }) },
		"panic": func(w pairWorld, g *lockapi.Grant) {
			require.Panics(w.T, func() { do(w, g, func() error { panic("bug") }) })
		},
		"interruption": func(w pairWorld, g *lockapi.Grant) {
			do(w, g, func() error {
				w.Stall(time.Minute)
				require.False(w.T, g.Valid())
				time.Sleep(time.Minute)
				require.True(w.T, g.Valid())
				return nil
			})
		},
		"close": func(w pairWorld, _ *lockapi.Grant) { require.NoError(w.T, w.client.Close(w.Ctx)) },
		"crash": func(w pairWorld, _ *lockapi.Grant) {
			w.line.Cut()
			time.Sleep(time.Minute + time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inPairWorld(t, func(_ *testing.T, w pairWorld) {
				ticket := w.detach(w.Acquire(w.theirs))
				g := w.resume(w.client, ticket)
				end(w, g)
				_ = g.Release(w.Timeout(time.Second)) // a deferred one changes nothing
				w.wantDetached(ticket)
			})
		})
	}
}

func TestUndeliveredResumeLeavesHold(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		ticket := w.detach(w.Acquire(w.theirs))
		w.stall(api.OpAcquire, true)
		_, err := w.client.Resume(w.Timeout(time.Second), ticket)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		w.wantDetached(ticket)
	})
}

func TestMaxHoldSparesResumer(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		ticket := w.detach(w.Acquire(w.theirs))
		g := w.resume(w.client, ticket)
		time.Sleep(2 * maxHold)
		_, err := w.other.Resume(w.Ctx, ticket)
		require.Error(t, err)
		_, err = g.Downgrade(w.Ctx)
		require.ErrorIs(t, err, lockapi.ErrInvalid)
		require.NoError(t, g.Store(w.Ctx, "done"))
		w.Release(g)
		_, err = w.other.Resume(w.Ctx, ticket)
		require.ErrorIs(t, err, lockapi.ErrHoldEnded)
		require.NotErrorIs(t, err, lockapi.ErrNotAcquired)
	})
}

//fault:close-overtakes-freeing-release
func TestCloseAwaitsFreeingRelease(t *testing.T) {
	for _, background := range []bool{false, true} {
		inPairWorld(t, func(t *testing.T, w pairWorld) {
			w.client, w.line = w.Client(lockapi.Options{BackgroundRelease: background})
			g := w.resume(w.client, w.detach(w.Acquire(w.theirs)))
			w.stall(0, false)
			go func() { _ = g.Release(w.Ctx) }()
			synctest.Wait()
			require.NoError(t, w.client.Close(w.Ctx))
			time.Sleep(time.Second)
			w.WantIdle("x")
		})
	}
}

func TestTicketFormat(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		ticket := w.detach(w.Acquire(w.client.Mutex("é/?>.")))
		require.Regexp(t, `^lockd1\.w6kvPz4u\.[0-9a-f]{32}$`, ticket)
		key := strings.Split(ticket, ".")[2]
		w.line.Forget()
		for _, malformed := range []string{
			"", key, "lockd2" + ticket[6:], `"` + ticket + `"`, ticket + "=", ticket + ".eA", ticket + "\neA",
			"lockd1." + key, "lockd1.." + key, "lockd1.AA." + key, "lockd1.eB." + key,
			"lockd1.eA." + key + "0", "lockd1.eA." + key[:15] + "A" + key[16:],
		} {
			_, err := w.client.Resume(w.Ctx, malformed)
			require.ErrorIs(t, err, lockapi.ErrInvalid, malformed)
			require.NotContains(t, err.Error(), key[:8])
		}
		for size := range len(ticket) {
			_, err := w.client.Resume(w.Ctx, ticket[:size])
			require.ErrorIs(t, err, lockapi.ErrInvalid, "cut to %d bytes", size)
		}
		w.wantSent(api.OpAcquire, 0)
		require.Equal(t, "é/?>.", w.resume(w.client, "\uFEFF "+ticket+"\r\n").Name)
	})
}
