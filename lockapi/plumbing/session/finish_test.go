package session_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

var errBroker = errors.New("the broker is down")

func (w pairWorld) handOff(g *lockapi.Grant, failure error) (ticket string) {
	w.T.Helper()
	err := g.HandOff(w.Ctx, maxHold, func(_ context.Context, enqueued string) error {
		ticket = enqueued
		return failure
	})
	require.Equal(w.T, failure, err)
	return ticket
}

// succeedInPartition ends resumed work just as the client is cut off.
func (w pairWorld) succeedInPartition() (ticket string) {
	ticket = w.detach(w.Acquire(w.theirs))
	require.NoError(w.T, w.resume(w.client, ticket).Do(w.Ctx, func(context.Context, lockapi.Token) error {
		w.line.Cut()
		return nil
	}))
	return ticket
}

//fault:success-ends-with-its-session
func TestSuccessOutlivesItsSession(t *testing.T) {
	for _, background := range []bool{false, true} {
		inPairWorld(t, func(t *testing.T, w pairWorld) {
			w.client, w.line = w.Client(lockapi.Options{TTL: time.Minute, BackgroundRelease: background})
			w.succeedInPartition()
			time.Sleep(2 * time.Minute)
			require.Len(t, w.Show("x").Holders, 1)
			w.line.Heal()
			time.Sleep(time.Minute)
			w.WantIdle("x")
		})
	}
}

// The queue has delivered a duplicate meanwhile, whose failure would otherwise strand the lock.
func TestLateSuccessSparesRunningDuplicate(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		ticket := w.succeedInPartition()
		time.Sleep(2 * time.Minute)
		require.ErrorIs(t, w.resume(w.other, ticket).Do(w.Ctx, func(ctx context.Context, _ lockapi.Token) error {
			w.line.Heal()
			time.Sleep(time.Minute)
			require.NoError(t, ctx.Err())
			require.Len(t, w.Show("x").Holders, 1)
			return errBroker
		}), errBroker)
		w.WantIdle("x")
	})
}

//fault:close-drops-finish
func TestCloseDeliversOrReportsSuccess(t *testing.T) {
	for _, heals := range []bool{true, false} {
		inPairWorld(t, func(t *testing.T, w pairWorld) {
			var log kit.LogBuffer
			w.client, w.line = w.Client(lockapi.Options{TTL: time.Minute, Logger: slog.New(slog.NewTextHandler(&log, nil))})
			ticket := w.succeedInPartition()
			if heals {
				time.AfterFunc(2*time.Minute, w.line.Heal)
			}
			err := w.client.Close(w.Timeout(5 * time.Minute))
			if heals {
				require.NoError(t, err)
				w.WantIdle("x")
				return
			}
			w.Clients = w.Clients[:len(w.Clients)-1] // a second Close has the same error
			require.ErrorIs(t, err, lockapi.ErrUnknown)
			require.ErrorContains(t, err, "might stay held for its ticket")
			require.Contains(t, log.String(), `its lock might stay held" name=x`)
			w.wantDetached(ticket)
		})
	}
}

//fault:release-hides-that-lock-stays
func TestReleaseReportsThatLockStays(t *testing.T) {
	for name, end := range map[string]func(w pairWorld, g *lockapi.Grant){
		"a close": func(w pairWorld, _ *lockapi.Grant) { _ = w.client.Close(w.Ctx) },
		"a failure": func(w pairWorld, g *lockapi.Grant) {
			_ = g.Do(w.Ctx, func(context.Context, lockapi.Token) error { return errBroker })
		},
		"an outage": func(w pairWorld, _ *lockapi.Grant) {
			end := w.Outage()
			time.Sleep(2 * time.Minute)
			end()
		},
	} {
		t.Run(name, func(t *testing.T) {
			inPairWorld(t, func(t *testing.T, w pairWorld) {
				ticket := w.detach(w.Acquire(w.theirs))
				g := w.resume(w.client, ticket)
				end(w, g)
				require.Error(t, g.Release(w.Ctx))
				time.Sleep(time.Minute)
				w.wantDetached(ticket)
			})
		})
	}
}

//fault:failed-handoff-keeps-ticket
func TestFailedEnqueue(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		w.handOff(w.Acquire(w.mine), errBroker)
		w.WantIdle("x")

		require.Panics(t, func() {
			_ = w.Acquire(w.mine).HandOff(w.Ctx, maxHold, func(context.Context, string) error { panic(errBroker) })
		})
		w.WantIdle("x")

		ctx, cancel := context.WithCancel(w.Ctx)
		require.ErrorIs(t, w.Acquire(w.mine).HandOff(ctx, maxHold, func(ctx context.Context, _ string) error {
			cancel()
			w.line.Cut()
			return ctx.Err()
		}), context.Canceled)
		time.Sleep(2 * time.Minute)
		w.line.Heal()
		time.Sleep(time.Minute)
		w.WantIdle("x")

		first := w.handOff(w.Acquire(w.mine), nil)
		w.handOff(w.resume(w.client, first), errBroker)
		w.wantDetached(first)
	})
}

// The worker has reported a failure, so its message is delivered again.
func TestUnknownHandOffLeavesEarlierTicket(t *testing.T) {
	for _, outage := range []time.Duration{time.Second, 2 * time.Minute} {
		inPairWorld(t, func(t *testing.T, w pairWorld) {
			first := w.handOff(w.Acquire(w.theirs), nil)
			g := w.resume(w.client, first)
			w.line.Behave(sessiontest.LostAnswer(api.OpDetach), nil)
			err := g.HandOff(w.Timeout(time.Second), maxHold, func(context.Context, string) error { panic("enqueued") })
			require.ErrorIs(t, err, lockapi.ErrUnknown)
			time.Sleep(outage)
			w.line.Heal()
			time.Sleep(time.Minute)
			w.wantDetached(first)
		})
	}
}

func TestDiscardOutlastsItsCaller(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		ticket := w.detach(w.Acquire(w.theirs))
		w.line.Cut()
		require.ErrorIs(t, w.client.Discard(w.Timeout(time.Second), ticket), lockapi.ErrUnknown)
		w.line.Heal()
		time.Sleep(time.Minute)
		w.WantIdle("x")
		require.NoError(t, w.client.Discard(w.Ctx, ticket))
		require.ErrorIs(t, w.client.Discard(w.Ctx, ticket[1:]), lockapi.ErrInvalid)
		require.NoError(t, w.client.Close(w.Ctx))
		require.ErrorIs(t, w.client.Discard(w.Ctx, ticket), lockapi.ErrClosed)
	})
}

func TestStageTakesFourCommands(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		set := w.client.All(lockapi.Exclusive("x"), lockapi.Shared("cache"), lockapi.Permits("slots", 2, 3))
		g := w.resume(w.client, w.handOff(w.Take(set.Acquire), nil))
		require.Len(t, g.Held(), 3)
		w.Release(g)
		synctest.Wait()
		require.Len(t, w.line.Sent(api.OpAcquire, api.OpDetach, api.OpRelease, api.OpFinish, api.OpAbandon, api.OpExtend), 4)
	})
}

func TestPoolHandsOnItsMembers(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		w.Acquire(w.theirs)
		pool := w.client.All(lockapi.Exclusive("x"), lockapi.Exclusive("y"), lockapi.Exclusive("z")).WithNeed(2)
		g := w.resume(w.other, w.handOff(w.Take(pool.Acquire), nil))
		require.Equal(t, "y", g.Name)
		require.NotZero(t, g.TokenOf("z"))
		w.Release(g)
		w.WantIdle("z")
	})
}

// A quota passes, but a right that was withdrawn does not, and Close must then say so.
func TestRefusedFinish(t *testing.T) {
	for _, refusal := range []error{lockapi.ErrLimit, lockapi.ErrForbidden} {
		inPairWorld(t, func(t *testing.T, w pairWorld) {
			w.client, w.line = w.Client(lockapi.Options{TTL: time.Minute})
			w.Clients = w.Clients[:len(w.Clients)-1]
			w.succeedInPartition()
			time.Sleep(2 * time.Minute)
			w.line.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
				if c.Op == api.OpFinish {
					return api.Result{}, refusal
				}
				return pass()
			}, nil)
			time.Sleep(time.Minute)
			w.line.Heal()
			if err := w.client.Close(w.Ctx); errors.Is(refusal, lockapi.ErrLimit) {
				require.NoError(t, err)
				w.WantIdle("x")
			} else {
				require.ErrorIs(t, err, lockapi.ErrUnknown)
				require.ErrorIs(t, err, refusal)
			}
		})
	}
}

func TestCloseAwaitsEnqueue(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		closed := make(chan error)
		require.Equal(t, errBroker, w.Acquire(w.mine).HandOff(w.Ctx, maxHold, func(context.Context, string) error {
			go func() { closed <- w.client.Close(w.Ctx) }()
			time.Sleep(time.Second)
			return errBroker
		}))
		require.NoError(t, <-closed)
		w.WantIdle("x")
	})
}
