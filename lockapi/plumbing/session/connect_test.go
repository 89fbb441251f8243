package session_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// slowAttach delays an attach until it receives its error, or nil.
type slowAttach struct {
	backend.Backend
	result chan error
}

func (b slowAttach) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case err := <-b.result:
		if err != nil {
			return nil, err
		}
		return b.Backend.Attach(ctx, a)
	}
}

// unattached returns a connected client whose attach waits for a result.
func (w *world) unattached() (c *lockapi.Client, result chan<- error) {
	_, line := w.Client(lockapi.Options{})
	b := slowAttach{line, make(chan error)}
	c = w.clientOf(b, lockapi.Options{TTL: ttl})
	require.NoError(w.T, c.Connect(w.Timeout(time.Second)))
	return c, b.result
}

func TestConnectKeepsAGrantThatPrecedesTheAttach(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		holder, _ := w.Client(lockapi.Options{})
		held := w.Acquire(holder.Mutex("x"))
		c, attach := w.unattached()
		granted := w.Begin(c.Mutex("x"))
		synctest.Wait()
		w.Release(held)
		require.Len(t, w.Show("x").Holders, 1, "the acquire has waited for the attach")
		attach <- nil
		w.Release(<-granted)
	})
}

func TestConnectRenewsUntilTheAttachFails(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, attach := w.unattached()
		g := w.Acquire(c.Mutex("x"))
		time.Sleep(2 * ttl)
		require.True(t, g.Valid(), "renewals have waited for the attach")
		attach <- backend.ErrBadSecret
		synctest.Wait()
		require.False(t, g.Valid(), "the grant is valid, but would never be notified of a loss")
	})
}

func TestConnectGivesUp(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, line := w.Client(lockapi.Options{})
		line.Cut()
		err := c.Connect(w.Timeout(time.Second))
		if !errors.Is(err, lockapi.ErrUnavailable) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want ErrUnavailable and the context's error", err)
		}
	})
}

// Otherwise lockd run --wait 100ms would report a policy's denial as an outage.
func TestConnectThatFailsDoesNotDelayTheAcquire(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, line := w.Client(lockapi.Options{})
		line.Behave(func(context.Context, api.Command, sessiontest.Pass) (api.Result, error) {
			return api.Result{}, backend.ErrForbidden
		}, nil)
		first := c.Connect(w.Ctx)
		_, second := c.Mutex("x").Acquire(w.Timeout(time.Millisecond))
		if !errors.Is(first, lockapi.ErrForbidden) || !errors.Is(second, lockapi.ErrForbidden) {
			t.Errorf("got %v and %v, want ErrForbidden twice", first, second)
		}
	})
}
