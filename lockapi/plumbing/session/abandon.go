package session

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// withdrawTimeout is how long a call whose context has ended waits for the withdrawal to be
// confirmed before it returns ErrUnknown.
const withdrawTimeout = 100 * time.Millisecond

// A withdrawalWait is the context value of WithWithdrawalWait.
type withdrawalWait struct {
	ctx   context.Context
	extra time.Duration
}

type withdrawalWaitKey struct{}

// WithWithdrawalWait is for callers that prefer a definite error to a prompt one. If a queued
// acquire ends with a context that is derived from the result, it waits up to extra longer for its
// withdrawal to be confirmed, unless ctx itself ends.
func WithWithdrawalWait(ctx context.Context, extra time.Duration) context.Context {
	return context.WithValue(ctx, withdrawalWaitKey{}, withdrawalWait{ctx, extra})
}

// awaitWithdrawal spends the time that WithWithdrawalWait allows, if any.
func (s *Session) awaitWithdrawal(ctx context.Context, a *pendingAcquire) {
	allowed, ok := ctx.Value(withdrawalWaitKey{}).(withdrawalWait)
	if !ok {
		return
	}
	select {
	case <-a.withdrawn:
	case <-s.ctx.Done():
	case <-allowed.ctx.Done():
	case <-time.After(allowed.extra):
	}
}

// withdraw cancels an acquire whose ctx has ended, so that neither a hold nor a queue position
// remains, and returns its error. It uses a response that has just arrived.
func (s *Session) withdraw(ctx context.Context, a *pendingAcquire, why error) error {
	s.mu.Lock()
	s.stopAwaitingResponse(a)
	a.withdrawn = make(chan struct{})
	switch {
	case s.over != nil:
	case !a.isSettled() && neverSent(why):
		delete(s.acquires, a.cmd.Seq)
		s.settleSeq(a.cmd.Seq)
		close(a.withdrawn)
		s.unlock()
		return unsentError(ctx, why)
	case !a.isSettled():
		s.forget(a)
	case a.grant == nil && a.result.Status != api.StatusOK:
		close(a.withdrawn)
		s.unlock()
		return rejection(a)
	case a.grant == nil: // granted to another session
		a.withdrawals++
		s.releaseLater(orphanRelease{grant: a.result.Grant, withdraws: a})
	case a.grant.state.isLive():
		s.endGrant(a.grant, context.Canceled)
		a.withdrawals++
		s.releaseLater(orphanRelease{grant: a.grant.id, withdraws: a})
	default:
		close(a.withdrawn)
		err := s.lostUndelivered(a)
		s.unlock()
		return err
	}
	queued := a.wasQueued()
	s.unlock()
	if queued {
		s.awaitWithdrawal(ctx, a)
	}
	var late <-chan time.Time
	if a.observer == nil {
		timer := time.NewTimer(withdrawTimeout)
		defer timer.Stop()
		late = timer.C
	}
	cause := ctx.Err()
	if cause == nil {
		cause = why
	}
	select {
	case <-a.withdrawn:
		return s.withdrawnError(a, cause)
	case <-s.ctx.Done():
		if errors.Is(s.cause(), backend.ErrSessionGone) && a.cmd.Behalf == api.BehalfSelf { // it ended with the session
			return s.withdrawnError(a, cause)
		}
		return fmt.Errorf("%w: %w", backend.ErrUnknown, cause)
	case <-late:
		return fmt.Errorf("%w: %w", backend.ErrUnknown, cause)
	}
}

// forget withdraws an acquire that has no caller. mu must be held.
func (s *Session) forget(a *pendingAcquire) {
	a.abandoned, a.withdrawn = true, make(chan struct{})
	a.withdrawals++
	//fault:canceled-acquire-stays skip
	s.spawn(func() { s.abandon(a) })
}

// undo withdraws an acquire whose caller gets an error, although it might have left a hold or a
// queue position, as after a newer node's status. mu must be held.
func (s *Session) undo(a *pendingAcquire) {
	c := api.Command{Op: api.OpAbandon, Target: a.cmd.Seq, Identity: a.cmd.Identity}
	undone := make(chan struct{})
	a.undone = undone
	s.spawn(func() {
		defer close(undone)
		_, _ = s.complete(&c, 0) // fails only if the session has ended
	})
}

// withdrawUnanswered withdraws acquires with a MinHold or a job before the session closes. Their
// grants might be in flight, and would block other clients or use up an attempt, although the
// application never received them.
func (s *Session) withdrawUnanswered(ctx context.Context) {
	var all []*pendingAcquire
	s.mu.Lock()
	for _, a := range s.acquires {
		if (a.cmd.MinHold != 0 || a.cmd.Job != nil) && a.cmd.Behalf == api.BehalfSelf && !a.abandoned {
			// Withdraw a copy, because a caller is still using a.
			duplicate := &pendingAcquire{cmd: a.cmd}
			all = append(all, duplicate)
			s.forget(duplicate)
		}
	}
	s.unlock()
	for _, a := range all {
		select {
		case <-a.withdrawn:
		case <-ctx.Done():
			return
		}
	}
}

// withdrawnError returns the error of an acquire that was withdrawn because of cause. It is
// ErrNotAcquired only if the service responded that another owner holds the lock: the acquire was
// queued or rejected. Otherwise there might be no holder to which the application could leave its
// work.
func (s *Session) withdrawnError(a *pendingAcquire, cause error) error {
	s.mu.Lock()
	defer s.unlock()
	rejected := a.isSettled() && a.grant == nil
	if a.wasQueued() || rejected && errors.Is(backend.ErrorOf(*a.result), backend.ErrNotAcquired) {
		return fmt.Errorf("%w: %w", a.blockedOr(backend.ErrNotAcquired), cause)
	}
	return cause
}

// noteBlocker keeps who was in the way, from the acquire's result or the response to its abandon.
// An agent's errors omit that, since its client might lack the right to see it. mu must be held.
func (a *pendingAcquire) noteBlocker(r *api.Result) {
	if b, ok := r.Blocker(); ok && a.cmd.Behalf == api.BehalfSelf && !r.HasTick() {
		a.blocker = new(b)
	}
}

// blockedOr returns the error that names the acquire's blocker, or err if none is known.
func (a *pendingAcquire) blockedOr(err error) error {
	if a.blocker == nil {
		return err
	}
	return backend.Blocked(a.cmd.Specs, *a.blocker)
}

// unsentError returns the error of a command that was not sent: why, plus ctx's error if any.
func unsentError(ctx context.Context, why error) error {
	err := ctx.Err()
	switch full := new(backend.OverloadError); {
	case err == nil:
		return why
	case errors.As(why, &full):
		return fmt.Errorf("%w: %w", full, err)
	case errors.Is(why, backend.ErrUnavailable) && errors.Is(why, err):
		return why
	case errors.Is(why, backend.ErrUnavailable):
		return fmt.Errorf("%w: %w", why, err)
	}
	return fmt.Errorf("%w: %w", backend.ErrUnavailable, err)
}

// abandon withdraws an acquire that is queued or has no response. Its sequence number stays
// unsettled until then, so that the state machine keeps its result.
func (s *Session) abandon(a *pendingAcquire) {
	defer func() {
		s.mu.Lock()
		a.withdrawalDone()
		s.unlock()
	}()
	// Identity is used only for the window; it is not sent.
	c := api.Command{Op: api.OpAbandon, Target: a.cmd.Seq, Identity: a.cmd.Identity}
	sent, ok := s.tryIssue(&c)
	if !ok {
		// The window is full, possibly with acquires like this one. If they all waited for a slot,
		// none would ever become free. The response to this acquire frees one.
		r, err := s.doHedged(s.ctx, &a.cmd)
		if err == nil {
			s.handleResponse(a, &r)
			if r.Status != api.StatusQueued {
				return
			}
		} else {
			// The policy now denies the name, so no response will come. The state machine can find
			// what the session was granted without it.
			s.settleCommand(&a.cmd)
		}
	}
	r, err := s.complete(&c, sent)
	if err != nil {
		return // the acquire ends with the session
	}
	s.mu.Lock()
	a.noteBlocker(&r)
	delete(s.acquires, a.cmd.Seq)
	s.settleSeq(a.cmd.Seq)
	s.unlock()
}
