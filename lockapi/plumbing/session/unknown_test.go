package session_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// One node receives an acquire and then fails. The other nodes reject it without effect. The first
// might have executed it, so the error is ErrUnknown, and the acquire is eventually withdrawn.
func TestRejectionAfterUnknownOutcome(t *testing.T) {
	for name, refusal := range map[string]error{
		"unavailable": lockapi.ErrUnavailable,
		"overloaded":  &backend.OverloadError{What: "a queue", RetryAfter: 10 * time.Millisecond},
		"for good":    lockapi.ErrUnsupported,
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				c, l := w.Client(lockapi.Options{})
				w.Release(w.Acquire(c.Mutex("warm")))
				var taken atomic.Bool
				l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
					if c.Op != api.OpRenew && !taken.Swap(true) {
						_, _ = pass()
						return api.Result{}, sessiontest.ErrLine
					}
					return api.Result{}, refusal
				}, nil)
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				g, err := c.Mutex("x").Acquire(ctx)
				if g != nil || !errors.Is(err, lockapi.ErrUnknown) || errors.Is(err, lockapi.ErrNotAcquired) {
					t.Errorf("%v, %v; one node has it", g, err)
				}
				if v := w.Show("x"); len(v.Holders) != 1 {
					t.Errorf("nothing was to be in doubt: %+v", v)
				}
				l.Heal()
				time.Sleep(time.Second)
				w.WantIdle("x")
			})
		})
	}
}
