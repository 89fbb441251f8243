package session

import (
	"container/heap"
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Extend moves the end of the grant's MaxHold to d from now. See lockapi.Grant.Extend.
func (g *Grant) Extend(ctx context.Context, d time.Duration) error {
	if err := checkMaxHold(d); err != nil {
		return err
	}
	s := g.session
	if err := g.awaitDecided(ctx); err != nil {
		return err
	}
	if gone := g.endedError(); gone != nil {
		return gone
	}
	c := api.Command{Op: api.OpExtend, Grant: g.id, MaxHold: api.Duration(d)}
	sent, err := s.issue(ctx, &c, nil, Ordinary)
	switch {
	case err != nil && ctx.Err() == nil:
		return g.endedError() // the session has ended
	case err != nil:
		return err
	}
	within, release := backend.Join(ctx, s.ctx)
	r, err := s.do(within, &c, retryUnavailable)
	release()
	switch {
	case err == nil:
		return g.extended(&c, sent, r)
	case neverSent(err):
		s.settleCommand(&c)
		return err
	case ctx.Err() == nil:
		return g.endedError() // the session has ended
	}
	s.mu.Lock()
	s.spawn(func() {
		if r, err := s.complete(&c, sent); err == nil {
			_ = g.extended(&c, sent, r)
		}
	})
	s.unlock()
	return fmt.Errorf("%w: %w", backend.ErrUnknown, ctx.Err())
}

// extended handles the response to an extension. mu must not be held.
func (g *Grant) extended(c *api.Command, sent time.Duration, r api.Result) error {
	s := g.session
	s.finishCommand(c, sent, &r)
	s.mu.Lock()
	switch {
	case g.provesLoss(c, r):
		s.lose(g, errGone)
	case r.Status == api.StatusOK:
		s.postpone(g, r.Until)
	}
	s.unlock()
	if gone := g.endedError(); gone != nil {
		return gone
	}
	return backend.ErrorOf(r)
}

// postpone moves the end of a grant's MaxHold to until, unless a response that arrived earlier
// has moved it further. mu must be held.
func (s *Session) postpone(g *Grant, until api.Instant) {
	if g.until == 0 || until <= g.until {
		return
	}
	g.until = until
	if g.heapIndex >= 0 { // otherwise it might be interrupted
		heap.Fix(&s.maxHolds, g.heapIndex)
	}
}
