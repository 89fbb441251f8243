package session

import (
	"context"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Waiting is a queued acquire, as an Observer sees it.
type Waiting struct {
	session *Session
	acquire *pendingAcquire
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
	return int(r.QueuePosition()), nil
}
