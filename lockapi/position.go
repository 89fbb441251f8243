package lockapi

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Position asks the service for the present place in the queue, in the longest one if the
// acquire is for several names. 1 is the next. It is 0 if the acquire no longer waits: it has
// been granted, or has ended. When the answer arrives, it may be old already. Behind more than 250 others, it is the
// length of the queue.
//
// Each call costs the service a command. While the acquire has no place yet, Position waits for
// that. If ctx ends first, the error is ctx's and ErrUnavailable. It is ErrForbidden if the policy does not allow the
// name any more. The acquire is not affected.
func (p *Pending) Position(ctx context.Context) (int, error) {
	select {
	case p.asking <- struct{}{}:
		defer func() { <-p.asking }()
	case <-ctx.Done():
		return 0, p.positionError(ctx)
	}
	for !p.ended() {
		p.mu.Lock()
		s, a, requeued := p.session, p.acquire, p.requeued
		p.mu.Unlock()
		if s != nil {
			place, err := s.placeOf(ctx, a)
			switch {
			case err == nil:
				return place, nil
			case errors.Is(err, ErrForbidden):
				return 0, p.request.wrapError(err)
			}
		}
		select {
		case <-requeued:
		case <-p.done:
		case <-ctx.Done():
			return 0, p.positionError(ctx)
		}
	}
	return 0, nil
}

func (p *Pending) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

func (p *Pending) positionError(ctx context.Context) error {
	return p.request.wrapError(fmt.Errorf("%w: its place in the queue is unknown: %w", ErrUnavailable, ctx.Err()))
}

// placeOf returns the place in the queue of an acquire that was queued; 0 if it no longer waits.
// There is an error if ctx or the session has ended before the answer, or the policy forbids the acquire.
//
// It sends the very same acquire again. The machine does not execute it twice, but answers with
// the present place.
func (s *session) placeOf(ctx context.Context, a *acquiring) (place int, err error) {
	// The copy counts as a command in flight, so it takes a number, which is not used.
	var slot fsm.Command
	if _, err := s.issue(ctx, &slot, nil, ordinary); err != nil {
		return 0, err
	}
	defer s.settleCommand(&slot)
	within, release := backend.Join(ctx, s.ctx)
	defer release()
	// The answer does not renew the belief: it may be that to an earlier copy.
	r, err := s.do(within, &a.cmd, true)
	s.endIfGone(r)
	switch {
	case err != nil:
		return 0, err
	case endsSession(r.Status):
		return 0, backend.ErrorOf(r)
	case r.Status != fsm.StatusQueued:
		return 0, nil
	}
	return int(r.Position), nil
}
