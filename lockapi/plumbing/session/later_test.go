package session_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// These tests mirror the conformance cases unknown-status, unknown-loss and unknown-event, whose
// proxies cannot change gRPC messages.

// laterStatus stands for a status that a later release has added.
const laterStatus api.Status = 200

// withStatus executes the commands with op, and replaces the status of their responses.
func withStatus(op api.Op, status api.Status) sessiontest.Doing {
	return func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
		r, err := pass()
		if c.Op == op {
			r.Status = status
		}
		return r, err
	}
}

// rewriteEvents withholds a line's events. Each call of deliver passes on the next one, changed.
func rewriteEvents(l *sessiontest.Line) (deliver func(change func(*api.Outcome))) {
	events := make(chan api.Outcome, 16)
	l.Behave(nil, func(o api.Outcome) bool {
		select {
		case events <- o:
		default:
		}
		return false
	})
	return func(change func(*api.Outcome)) {
		o := <-events
		change(&o)
		l.Heal()
		l.Inject(o)
		synctest.Wait()
	}
}

func TestUnknownStatusLeavesNoHold(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		other := w.Acquire(c.Mutex("other"))
		l.Behave(withStatus(api.OpAcquire, laterStatus), nil)
		_, err := c.Mutex("x").Acquire(w.Ctx)
		assert.ErrorIs(t, err, lockapi.ErrUnsupported)
		w.WantIdle("x")
		assert.NoError(t, other.Err())
	})
}

func TestUnknownEndOfAWaitLeavesNoHold(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		rival, _ := w.Client(lockapi.Options{})
		blocker := w.Acquire(rival.Mutex("x"))
		c, l := w.Client(lockapi.Options{})
		failed := make(chan error)
		go func() {
			_, err := c.Mutex("x").Acquire(w.Ctx)
			failed <- err
		}()
		synctest.Wait()
		deliver := rewriteEvents(l)
		w.Release(blocker)
		deliver(func(o *api.Outcome) { o.Result.Status = laterStatus })
		assert.ErrorIs(t, <-failed, lockapi.ErrUnsupported)
		w.WantIdle("x")
	})
}

func TestUnknownStatusOfAnUpgradeKeepsTheSharedHold(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		shared := w.Take(c.RWMutex("x").RAcquire)
		l.Behave(withStatus(api.OpAcquire, laterStatus), nil)
		_, err := shared.Upgrade(w.Ctx)
		assert.ErrorIs(t, err, lockapi.ErrUnsupported)
		w.Release(shared)
		w.WantIdle("x")
	})
}

// The value of an unknown status is not the number of the session's last event.
func TestUnknownStatusOfARenewalStartsNoOther(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		var renewals atomic.Int32
		l.Behave(func(_ context.Context, _ api.Command, pass sessiontest.Pass) (api.Result, error) {
			if renewals.Add(1) == 1 {
				r := api.Renewed(0, 99)
				r.Status = laterStatus
				return r, nil
			}
			time.Sleep(ttl / 100)
			return pass()
		}, nil)
		time.Sleep(ttl)
		assert.LessOrEqual(t, renewals.Load(), int32(4))
		assert.NoError(t, g.Err())
	})
}

func TestUnknownLossIsALoss(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		r := l.Executed(api.OpAcquire)[0]
		l.Inject(api.Outcome{
			Kind: api.OutcomeLoss, Key: api.Key{Session: r.Command.Session}, Event: 1,
			Result: api.Result{Status: laterStatus, Grant: r.Result.Grant},
		})
		synctest.Wait()
		assert.ErrorIs(t, g.Err(), lockapi.ErrLost)
		assert.NotContains(t, g.Err().Error(), "operator", "the client guesses the reason")
	})
}

func TestUnknownEventIsAcknowledged(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		r := l.Executed(api.OpAcquire)[0]
		l.Inject(api.Outcome{Kind: 200, Key: r.Command.Key(), Event: 1, Result: r.Result})
		synctest.Wait()
		require.NoError(t, g.Err())
		w.Release(g)
		assert.Equal(t, api.EventID(1), l.Sent(api.OpRelease)[0].Command.Seen)
	})
}

func TestUnknownEndOfASessionRetriesItsWaits(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		rival, _ := w.Client(lockapi.Options{})
		blocker := w.Acquire(rival.Mutex("x"))
		c, l := w.Client(lockapi.Options{})
		granted := w.Begin(c.Mutex("x"))
		synctest.Wait()
		key := l.Sent(api.OpAcquire)[0].Command.Key()
		l.Inject(api.Outcome{Kind: api.OutcomeEnded, Key: key, Result: api.Result{Status: laterStatus}})
		synctest.Wait()
		w.Release(blocker)
		w.Release(<-granted)
	})
}
