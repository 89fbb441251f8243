package session

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// withdrawTimeout is how long a call whose context has ended waits for the answer that the
// acquire is withdrawn, before it returns ErrUnknown.
const withdrawTimeout = 100 * time.Millisecond

// withdraw withdraws an acquire whose ctx has ended, so that neither a hold nor a place in
// the queue remains, and returns its error. An answer that has just come is used.
func (s *Session) withdraw(ctx context.Context, a *acquiring, why error) error {
	s.mu.Lock()
	a.withdrawn = make(chan struct{})
	switch {
	case s.over != nil:
	case !a.settled && neverSent(why):
		delete(s.acquires, a.cmd.Seq)
		s.settleSeq(a.cmd.Seq)
		close(a.withdrawn)
		s.unlock()
		return unsentError(ctx, why)
	case !a.settled:
		s.forget(a)
	case a.grant == nil && a.result.Status != fsm.StatusOK:
		close(a.withdrawn)
		s.unlock()
		return refused(a)
	case a.grant == nil: // it was acquired on behalf of another session
		a.jobs++
		s.drop(drop{grant: a.result.Grant, part: a})
	case a.grant.cause == nil:
		s.finish(a.grant, context.Canceled)
		a.jobs++
		s.drop(drop{grant: a.grant.id, part: a})
	default:
		close(a.withdrawn)
		s.unlock()
		return a.grant.cause
	}
	s.unlock()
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
		if errors.Is(s.cause(), backend.ErrSessionGone) && a.cmd.Behalf == fsm.BehalfSelf { // the acquire ended with it
			return s.withdrawnError(a, cause)
		}
		return fmt.Errorf("%w: %w", backend.ErrUnknown, cause)
	case <-late:
		return fmt.Errorf("%w: %w", backend.ErrUnknown, cause)
	}
}

// forget withdraws an acquire for which nobody waits. mu is held.
func (s *Session) forget(a *acquiring) {
	a.abandoned, a.withdrawn = true, make(chan struct{})
	a.jobs++
	//fault:canceled-acquire-stays skip
	s.spawn(func() { s.abandon(a) })
}

// withdrawUnanswered withdraws, before the session closes, the acquires with a MinHold whose grants may be on their way: they would keep the
// names from others, although the application has never had them.
func (s *Session) withdrawUnanswered(ctx context.Context) {
	var all []*acquiring
	s.mu.Lock()
	for _, a := range s.acquires {
		if a.cmd.MinHold != 0 && a.cmd.Behalf == fsm.BehalfSelf && !a.abandoned {
			// Whoever waits for a goes on with it.
			twin := &acquiring{cmd: a.cmd, resumed: a.resumed}
			all = append(all, twin)
			s.forget(twin)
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

// withdrawnError is the error of an acquire that was withdrawn because of cause. It is
// ErrNotAcquired only if the machine has answered that somebody else holds the lock: the
// acquire was in the queue, and not only for the key of a guarded name, or was refused. Otherwise there may be no holder, to which an
// application could leave its work.
func (s *Session) withdrawnError(a *acquiring, cause error) error {
	s.mu.Lock()
	defer s.unlock()
	rejected := a.settled && a.grant == nil
	if a.uncertain || rejected && a.result.Status == fsm.StatusUnconfirmed {
		return fmt.Errorf("%w: %w", backend.ErrUnconfirmed, cause)
	}
	if a.parked || rejected && errors.Is(backend.ErrorOf(*a.result), backend.ErrNotAcquired) {
		return fmt.Errorf("%w: %w", backend.ErrNotAcquired, cause)
	}
	return cause
}

// unsentError is the error of a command that was not sent: why, and ctx's if that has ended.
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

// abandon withdraws an acquire that is not answered, or waits in the queue. The acquire's
// number is not settled before, so that the machine still has its answer.
func (s *Session) abandon(a *acquiring) {
	defer func() {
		s.mu.Lock()
		a.jobDone()
		s.unlock()
	}()
	// The identity is only for the window: it is not sent.
	c := fsm.Command{Op: fsm.OpAbandon, Target: a.cmd.Seq, Identity: a.cmd.Identity}
	sent, ok := s.issueAtOnce(&c)
	if !ok && !a.resumed {
		// The window is full, perhaps with acquires like this one. If all waited for
		// room, there would never be any. The answer to this one makes room.
		r, err := s.doHedged(s.ctx, &a.cmd)
		if err == nil {
			s.answered(a, r)
			if r.Status != fsm.StatusQueued {
				return
			}
		} else {
			// The policy forbids the name by now, so there will be no answer. The machine also finds what the session
			// has got without it.
			s.settleCommand(&a.cmd)
		}
	}
	r, err := s.complete(&c, sent)
	if err != nil {
		return // the acquire ends with the session
	}
	s.mu.Lock()
	a.uncertain = r.Status == fsm.StatusUnconfirmed
	delete(s.acquires, a.cmd.Seq)
	s.settleSeq(a.cmd.Seq)
	s.unlock()
}
