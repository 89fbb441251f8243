package session

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Waiting is a queued acquire. For one that Resume has taken over, call either Acquire or
// Abandon, once. An Observer may call only Position.
type Waiting struct {
	session *Session
	acquire *pendingAcquire
	begun   bool // Acquire or Abandon was called; guarded by Session.mu
}

// Request describes the acquire. It lacks some options, so it must not be sent.
func (w *Waiting) Request() Request {
	c := &w.acquire.cmd
	return Request{
		Specs: slices.Clone(c.Specs), Need: int(c.Need), Owner: admin.ShownOwner(c.Owner),
		MaxHold: time.Duration(c.MaxHold), MinHold: time.Duration(c.MinHold),
	}
}

// Acquire keeps waiting until the lock is granted or ctx ends. If the session ends, so does the
// wait: only the earlier process knew all its options, such as a hold key.
func (w *Waiting) Acquire(ctx context.Context) (*Grant, error) {
	if err := w.begin(); err != nil {
		return nil, err
	}
	return w.session.awaitGrant(ctx, w.acquire)
}

// Abandon leaves the queue. If ctx ends first, it continues in the background.
func (w *Waiting) Abandon(ctx context.Context) error {
	if err := w.begin(); err != nil {
		return err
	}
	gone, cancel := context.WithCancel(ctx)
	cancel()
	err := w.session.withdraw(gone, w.acquire, backend.ErrUnknown)
	if errors.Is(err, backend.ErrNotAcquired) || errors.Is(err, backend.ErrUnconfirmed) {
		return nil
	}
	select {
	case <-w.acquire.withdrawn:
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
		return fmt.Errorf("%w: Acquire or Abandon was already called", backend.ErrInvalid)
	}
	w.begun = true
	return nil
}

// Position returns the acquire's position in the queue, or 0 if it no longer waits. It fails if ctx
// or the session ends before the response, or if the policy denies the acquire.
//
// It sends the same acquire again. The state machine does not execute the duplicate, but responds
// with the current position.
func (w *Waiting) Position(ctx context.Context) (int, error) {
	s, a := w.session, w.acquire
	// The duplicate counts as a command in flight, so it takes a slot, whose number goes unused.
	var slot api.Command
	if _, err := s.issue(ctx, &slot, nil, Ordinary); err != nil {
		return 0, err
	}
	defer s.settleCommand(&slot)
	within, release := backend.Join(ctx, s.ctx)
	defer release()
	// The response does not extend the lease: it might belong to an earlier attempt.
	r, err := s.do(within, &a.cmd, retryAlways)
	s.endIfGone(&r)
	switch {
	case err != nil:
		return 0, err
	case EndsSession(r.Status):
		return 0, backend.ErrorOf(r)
	case r.Status != api.StatusQueued:
		return 0, nil
	}
	return int(r.Position), nil
}
