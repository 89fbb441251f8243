package session

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Waiting is an acquire of an earlier process, whose place in the queue this process has
// resumed. Call either Acquire, to continue waiting, or Abandon, to leave the queue, and
// only once. If the lock is granted before, it is held until then, or until the client is
// closed.
type Waiting struct {
	session   *Session
	acquiring *acquiring
	begun     bool // Acquire or Abandon was called; session.mu guards it
}

// Request returns the arguments of the acquire.
func (w *Waiting) Request() Request {
	c := &w.acquiring.cmd
	return Request{
		Specs: slices.Clone(c.Specs), Need: int(c.Need), Owner: backend.GivenOwner(c.Owner),
		MaxHold: time.Duration(c.MaxHold), MinHold: time.Duration(c.MinHold),
	}
}

// Acquire waits at the same place until the lock is granted or ctx ends. Otherwise it is as
// Mutex.Acquire, with the same errors. If the earlier process had limited its wait, that
// limit stays, and the error is then ErrNotAcquired.
func (w *Waiting) Acquire(ctx context.Context) (*Grant, error) {
	if err := w.begin(); err != nil {
		return nil, err
	}
	g, err := w.session.outcome(ctx, w.acquiring)
	if err == nil || !errors.Is(err, backend.ErrSessionGone) {
		return g, err
	}
	q := w.Request()
	return w.session.client.Acquire(ctx, &q, true)
}

// Abandon leaves the queue. On success neither a hold nor a place in the queue remains. If
// ctx ends first, the error is ctx's and ErrUnknown, and the client continues in the
// background.
func (w *Waiting) Abandon(ctx context.Context) error {
	if err := w.begin(); err != nil {
		return err
	}
	gone, cancel := context.WithCancel(ctx)
	cancel()
	err := w.session.withdraw(gone, w.acquiring, backend.ErrUnknown)
	if errors.Is(err, backend.ErrNotAcquired) || errors.Is(err, backend.ErrUnconfirmed) {
		return nil
	}
	select {
	case <-w.acquiring.withdrawn:
		return nil
	case <-w.session.ctx.Done():
		if errors.Is(w.session.cause(), backend.ErrSessionGone) {
			return nil
		}
		return w.session.cause()
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", backend.ErrUnknown, ctx.Err())
	}
}

func (w *Waiting) begin() error {
	w.session.mu.Lock()
	defer w.session.unlock()
	if w.begun {
		return fmt.Errorf("%w: Acquire or Abandon was called before", backend.ErrInvalid)
	}
	w.begun = true
	return nil
}

// Position returns the place in the queue of an acquire that was queued; 0 if it no longer waits.
// There is an error if ctx or the session has ended before the answer, or the policy forbids the acquire.
//
// It sends the very same acquire again. The machine does not execute it twice, but answers with
// the present place.
func (w *Waiting) Position(ctx context.Context) (int, error) {
	s, a := w.session, w.acquiring
	// The copy counts as a command in flight, so it takes a number, which is not used.
	var slot fsm.Command
	if _, err := s.issue(ctx, &slot, nil, Ordinary); err != nil {
		return 0, err
	}
	defer s.settleCommand(&slot)
	within, release := backend.Join(ctx, s.ctx)
	defer release()
	// The answer does not renew the belief: it may be that to an earlier copy.
	r, err := s.do(within, &a.cmd, retryAlways)
	s.endIfGone(r)
	switch {
	case err != nil:
		return 0, err
	case EndsSession(r.Status):
		return 0, backend.ErrorOf(r)
	case r.Status != fsm.StatusQueued:
		return 0, nil
	}
	return int(r.Position), nil
}
