package session_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// A min hold applies exactly if the application has had the grant, however the grant ends.
func TestMinHoldAfterAnOrphanRelease(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(*world, *sessiontest.Line, *lockapi.Pending)
		want error
	}{
		"canceled before use": {func(_ *world, _ *sessiontest.Line, p *lockapi.Pending) { p.Cancel() }, nil},
		"expired": {func(w *world, _ *sessiontest.Line, p *lockapi.Pending) {
			g := w.Granted(p)
			w.Stall(ttl)
			w.Release(g)
		}, lockapi.ErrNotAcquired},
		"failed downgrade": {func(w *world, l *sessiontest.Line, p *lockapi.Pending) {
			respondOnce(l, 0, lockapi.ErrUnsupported)
			_, _ = w.Granted(p).Downgrade(w.Ctx)
		}, lockapi.ErrNotAcquired},
	} {
		inWorld(t, func(t *testing.T, w *world) {
			client, l := w.Client(lockapi.Options{})
			p := client.Mutex("x").WithMinHold(time.Hour).AcquireAsync(w.Ctx)
			<-p.Done()
			c.end(w, l, p)
			time.Sleep(2 * ttl)
			require.Len(t, l.Executed(api.OpRelease), 1, name+": not released")
			assert.ErrorIs(t, errorOf(client.Mutex("x").TryAcquire(w.Ctx)), c.want, name)
		})
	}
}

func TestAcquireReleasesAGrantWithinItsMargin(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpAcquire {
				defer time.Sleep(2900 * time.Millisecond)
			}
			return pass()
		}, nil)
		_, err := c.Mutex("x").WithMinHold(3 * time.Second).WithMaxHold(3 * time.Second).Acquire(w.Ctx)
		require.ErrorIs(t, err, lockapi.ErrLost)
		w.WantIdle("x")
	})
}
