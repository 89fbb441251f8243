package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
)

// A node sends commands on behalf of clients that cannot number their own, such as HTTP clients.
// Those commands fail fast when a node is overloaded, because their client decides when to retry.

// AcquireFor sends an acquire on behalf of another party and returns its final result. After
// ErrSessionGone the lock might have been granted: repeat the command in the next session.
//
// If ctx ends, the acquire is withdrawn, unless it is keyed. A keyed acquire carries its client's
// idempotency key, and ctx limits only how long it is sent without a response.
func (s *Session) AcquireFor(ctx context.Context, c api.Command, keyed bool) (api.Result, error) {
	a := &pendingAcquire{cmd: c, keyed: keyed}
	if _, err := s.submit(ctx, a, failFast); err != nil {
		if a.cmd.Seq == 0 { // never numbered, so never sent
			return api.Result{}, err
		}
		return api.Result{}, unknownIfClosed(err)
	}
	if a.keyed {
		ctx = context.WithoutCancel(ctx) // it stays queued, whatever happens to its caller
	}
	for {
		s.mu.Lock()
		settled := a.isSettled()
		r := a.result
		over := s.over
		if a.done == nil {
			a.done = make(chan struct{})
		}
		s.unlock()
		switch {
		case settled && r.Status == api.StatusOK && ctx.Err() != nil: // the caller might not release it
			return api.Result{}, s.withdraw(ctx, a, backend.ErrUnknown)
		case settled && !EndsSession(r.Status):
			return *r, nil
		case over != nil:
			return api.Result{}, unknownIfClosed(over)
		}
		select {
		case <-a.done:
		case <-s.ctx.Done():
		case <-ctx.Done():
			return api.Result{}, s.withdraw(ctx, a, backend.ErrUnknown)
		}
	}
}

// unknownIfClosed adds ErrUnknown to ErrClosed, because the acquire might have been granted.
func unknownIfClosed(err error) error {
	if errors.Is(err, backend.ErrClosed) {
		return fmt.Errorf("%w: %w", backend.ErrUnknown, err)
	}
	return err
}

// giveUp ends a keyed acquire that got no response. It does not withdraw it, because the client
// might have received the grant through a retry. No duplicate of the command takes effect after its
// Expires, or once the session's mark has passed it. giveUp returns nil if the acquire got a
// response after all.
func (s *Session) giveUp(ctx context.Context, a *pendingAcquire, why error) error {
	s.mu.Lock()
	defer s.unlock()
	if a.state != acquireUnanswered {
		return nil
	}
	delete(s.acquires, a.cmd.Seq)
	s.settleSeq(a.cmd.Seq)
	if neverSent(why) {
		return unsentError(ctx, why)
	}
	return fmt.Errorf("%w: %w", backend.ErrUnknown, cmp.Or(context.Cause(ctx), caller.ErrGone))
}

// DoFor sends any other command on behalf of another party until it gets a response. If the session
// has ended, the error or the status (see EndsSession) says so. uncertain reports whether c might
// take effect despite the error, or might have done so before the session ended.
func (s *Session) DoFor(ctx context.Context, c api.Command, p Priority) (r api.Result, uncertain bool, err error) {
	return s.command(ctx, &c, p, failFast, func() {})
}
