package session

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// The outcome of an acquire for another party is known if its grant was released again, or if it
// was never numbered.
func TestDelegatedOutcomeIsKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := testSession(t, &renewing{status: fsm.StatusOK})
		granted := &pendingAcquire{settled: true, result: &fsm.Result{Status: fsm.StatusOK, Grant: 7}}
		err := s.withdraw(t.Context(), granted, context.Canceled)
		if !errors.Is(err, context.Canceled) || errors.Is(err, backend.ErrUnknown) || errors.Is(err, backend.ErrUnavailable) {
			t.Errorf("withdrawn: %v", err)
		}
		s.end(backend.ErrClosed)
		if _, err := s.AcquireFor(t.Context(), fsm.Command{}, false); !errors.Is(err, backend.ErrClosed) ||
			errors.Is(err, backend.ErrUnknown) {
			t.Errorf("closed: %v", err)
		}
	})
}
