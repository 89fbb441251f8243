package session

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// The outcome of an acquire for another party is known if its grant was released again, or if it
// was never numbered.
func TestDelegatedOutcomeIsKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := testSession(t, &renewing{status: api.StatusOK})
		granted := &pendingAcquire{state: acquireSettledAtOnce, result: &api.Result{Status: api.StatusOK, Grant: 7}}
		err := s.withdraw(t.Context(), granted, context.Canceled)
		if !errors.Is(err, context.Canceled) || errors.Is(err, backend.ErrUnknown) || errors.Is(err, backend.ErrUnavailable) {
			t.Errorf("withdrawn: %v", err)
		}
		s.end(backend.ErrClosed)
		if _, err := s.AcquireFor(t.Context(), api.Command{}, false); !errors.Is(err, backend.ErrClosed) ||
			errors.Is(err, backend.ErrUnknown) {
			t.Errorf("closed: %v", err)
		}
	})
}
