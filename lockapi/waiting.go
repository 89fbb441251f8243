package lockapi

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Waiting is an acquire of an earlier process, whose place in the queue this process has
// resumed. Call either Acquire, to continue waiting, or Abandon, to leave the queue, and
// only once. If the lock is granted before, it is held until then, or until the client is
// closed.
type Waiting struct {
	session   *session
	acquiring *acquiring
	begun     bool // Acquire or Abandon was called; session.mu guards it
}

// Wants are the names, in the order of the original acquire.
func (w *Waiting) Wants() []fsm.LockSpec {
	return append([]fsm.LockSpec(nil), w.acquiring.cmd.Specs...)
}

// Owner is the explicit owner of the acquire, if any: see Grant.Owner.
func (w *Waiting) Owner() string { return backend.GivenOwner(w.acquiring.cmd.Owner) }

// MaxHold is the grant's maximal time, counted from the grant; 0 is no limit.
func (w *Waiting) MaxHold() time.Duration { return time.Duration(w.acquiring.cmd.MaxHold) }

// MinHold is the time for which the names stay held at least, counted from the grant; 0 if none was asked for.
func (w *Waiting) MinHold() time.Duration { return time.Duration(w.acquiring.cmd.MinHold) }

// Acquire waits at the same place until the lock is granted or ctx ends. Otherwise it is as
// Mutex.Acquire, with the same errors. If the earlier process had limited its wait, that
// limit stays, and the error is then ErrNotAcquired.
func (w *Waiting) Acquire(ctx context.Context) (*Grant, error) {
	if err := w.begin(); err != nil {
		return nil, w.wrapError("acquire", err)
	}
	g, err := w.session.outcome(ctx, w.acquiring)
	if err == nil || !errors.Is(err, ErrSessionGone) {
		return g, w.wrapError("acquire", err)
	}
	q := request{client: w.session.client, wants: w.Wants(), need: int(w.acquiring.cmd.Need), owner: w.Owner(), maxHold: w.MaxHold(), minHold: w.MinHold()}
	return q.acquire(ctx, true)
}

// Abandon leaves the queue. On success neither a hold nor a place in the queue remains. If
// ctx ends first, the error is ctx's and ErrUnknown, and the client continues in the
// background.
func (w *Waiting) Abandon(ctx context.Context) error {
	if err := w.begin(); err != nil {
		return w.wrapError("abandon", err)
	}
	gone, cancel := context.WithCancel(ctx)
	cancel()
	err := w.session.withdraw(gone, w.acquiring, ErrUnknown)
	if errors.Is(err, ErrNotAcquired) || errors.Is(err, backend.ErrUnconfirmed) {
		return nil
	}
	select {
	case <-w.acquiring.withdrawn:
		return nil
	case <-w.session.ctx.Done():
		if errors.Is(w.session.cause(), ErrSessionGone) {
			return nil
		}
		return w.wrapError("abandon", w.session.cause())
	case <-ctx.Done():
		return w.wrapError("abandon", fmt.Errorf("%w: %w", ErrUnknown, ctx.Err()))
	}
}

func (w *Waiting) begin() error {
	w.session.mu.Lock()
	defer w.session.unlock()
	if w.begun {
		return fmt.Errorf("%w: Acquire or Abandon was called before", ErrInvalid)
	}
	w.begun = true
	return nil
}

func (w *Waiting) wrapError(did string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("lockapi: %s %s: %w", did, quotedNames(w.acquiring.cmd.Specs), err)
}
