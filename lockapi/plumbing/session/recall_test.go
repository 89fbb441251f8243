package session_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

//fault:recall-ignored
//fault:recall-not-sent
func TestHolderLearnsThatItIsWanted(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		g := w.Acquire(w.mine)
		wanted := g.Wanted()
		_, err := w.theirs.TryAcquire(w.Ctx)
		require.ErrorIs(t, err, lockapi.ErrNotAcquired)
		require.False(t, isClosed(wanted), "a try counts as waiting")
		next := w.Taking(w.theirs.Acquire)
		require.True(t, isClosed(wanted), "not wanted")
		require.Equal(t, wanted, g.Wanted(), "the channel has changed")
		w.wantSent(api.OpKeep, 1)
		time.Sleep(time.Hour)
		require.True(t, g.Valid(), "the holder had to respond")
		w.Release(g)
		w.Release(<-next)
	})
}

func TestWantedReportsAnEarlierWaiter(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		g := w.Take(w.client.All(lockapi.Exclusive("y"), lockapi.Shared("x")).Acquire)
		next := w.Taking(w.theirs.Acquire)
		require.True(t, isClosed(g.Wanted()), "not wanted")
		w.Release(g)
		w.Release(<-next)
	})
}

func TestConvertedGrantIsStillWanted(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		g := w.Acquire(w.mine)
		next := w.Taking(w.theirs.Acquire)
		require.True(t, isClosed(g.Wanted()), "not wanted")
		reader := w.Take(g.Downgrade)
		require.True(t, isClosed(reader.Wanted()), "no longer wanted")
		w.Release(reader)
		w.Release(<-next)
	})
}

// The recall names the upgrade, which the client never sees.
func TestGrantIsWantedAfterAnAbandonedUpgrade(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		g := w.Take(w.client.RWMutex("x").RAcquire)
		require.False(t, isClosed(g.Wanted()), "wanted without a waiter")
		var next <-chan *lockapi.Grant
		upgrading, giveUp := context.WithCancel(w.Ctx)
		w.line.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			r, err := pass()
			if c.Op != api.OpAcquire {
				return r, err
			}
			next = w.Taking(w.theirs.Acquire)
			giveUp()
			return sessiontest.Hang(ctx)
		}, nil)
		_, err := g.Upgrade(upgrading)
		require.ErrorIs(t, err, context.Canceled)
		require.True(t, isClosed(g.Wanted()), "not wanted")
		require.True(t, g.Valid(), "not wanted")
		w.Release(g)
		w.Release(<-next)
	})
}

func TestRecallThatOvertakesAConvertedGrant(t *testing.T) {
	inPairWorld(t, func(t *testing.T, w pairWorld) {
		g := w.Acquire(w.mine)
		require.False(t, isClosed(g.Wanted()), "wanted without a waiter")
		var next <-chan *lockapi.Grant
		w.line.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			r, err := pass()
			if c.Op == api.OpAcquire {
				next = w.Taking(w.theirs.Acquire)
			}
			return r, err
		}, nil)
		reader := w.Take(g.Downgrade)
		require.True(t, isClosed(reader.Wanted()), "not wanted")
		w.Release(reader)
		w.Release(<-next)
	})
}

func TestWantedWithoutRecalls(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		line := &sessiontest.Line{Backend: w.Machine.Another()}
		g := w.Acquire(w.clientOf(&sessiontest.Limited{Backend: line}, lockapi.Options{}).Mutex("x"))
		require.False(t, isClosed(g.Wanted()), "wanted without a waiter")
		require.Empty(t, line.Sent(api.OpKeep))
	})
}
