package session

import (
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A releaseState is the state of a Release. session.mu guards it.
type releaseState struct {
	begun bool
	waits bool // it is sent when no upgrade is in doubt
	over  bool
	err   error         // the result
	done  chan struct{} // closed when over; nil if nobody waits for it
}

// Release ends the grant. The lock is free when the last grant of the hold has ended.
// Whatever Release returns, the grant is no longer valid, and the client keeps releasing it
// in the background until the service has answered or the session has ended.
//
// The error is nil if the grant was released, by this call or an earlier one. ErrLost means
// that it had ended before: the next holder may have worked at the same time as you. If ctx
// ends first, the error is ctx's and ErrUnknown; another Release then waits for the same
// answer. If ctx has ended before the call, Release still waits for a tenth of a second.
func (g *Grant) Release(ctx context.Context) error {
	s := g.session
	s.mu.Lock()
	now := s.now()
	s.lapse(now)
	first, cause := g.cause == nil, g.cause
	c := fsm.Command{Op: fsm.OpRelease, Grant: g.id, Void: g.unused}
	if first {
		g.release.begun, g.release.waits = true, g.upgrades.undecided != nil
		s.finish(g, context.Canceled)
		if !g.release.waits {
			s.stampUrgent(&c)
		}
	}
	begun := g.release.begun
	s.unlock()
	switch {
	case !begun:
		return cause
	case first:
		g.sendRelease(ctx, &c, now)
	}
	return g.awaitRelease(ctx)
}

// sendRelease releases the grant in this goroutine until ctx ends, and then in the
// background. If c has its number already, it got that at the time sent.
func (g *Grant) sendRelease(ctx context.Context, c *fsm.Command, sent time.Duration) {
	s := g.session
	var err error
	if c.Seq == 0 {
		sent, err = time.Duration(0), g.decided(ctx)
		if err == nil {
			sent, err = s.issue(ctx, c, nil, Urgent)
		}
	}
	if err == nil {
		within, release := backend.Join(ctx, s.ctx)
		var r fsm.Result
		r, err = s.do(within, c, retryAlways)
		release()
		if err == nil {
			s.finishCommand(c, sent, r)
			g.released(r, nil)
			return
		}
	}
	s.mu.Lock()
	over := s.over
	if later := *c; over == nil { // a copy, so that c need not be on the heap
		s.spawn(func() {
			_ = g.decided(s.ctx)
			r, err := s.complete(&later, sent)
			g.released(r, err)
		})
	}
	s.unlock()
	if over != nil {
		g.released(fsm.Result{}, over)
	}
}

// released records the result of the release: the answer r, or the end of the session.
func (g *Grant) released(r fsm.Result, over error) {
	s := g.session
	s.mu.Lock()
	defer s.unlock()
	switch {
	case over != nil:
		g.release.err = fmt.Errorf("%w: %w", backend.ErrLost, over)
	case r.Status != fsm.StatusOK:
		g.release.err = fmt.Errorf("%w: %w", backend.ErrLost, backend.ErrorOf(r))
	}
	g.release.over = true
	if g.release.done != nil {
		close(g.release.done)
	}
}

// awaitRelease waits for the result of the release, or until ctx ends.
func (g *Grant) awaitRelease(ctx context.Context) error {
	s := g.session
	s.mu.Lock()
	r := &g.release
	if !r.over && r.done == nil {
		r.done = make(chan struct{})
	}
	over, done := r.over, r.done
	s.unlock()
	if over {
		return r.err
	}
	select {
	case <-done:
		return r.err
	case <-ctx.Done():
	}
	timer := time.NewTimer(withdrawTimeout)
	defer timer.Stop()
	select {
	case <-done:
		return r.err
	case <-timer.C:
		return fmt.Errorf("%w: %w", backend.ErrUnknown, ctx.Err())
	}
}

// Discard releases a grant that the application never received, so that its min hold does not
// apply. It returns once the service has responded or the session has ended.
func (g *Grant) Discard() {
	g.session.mu.Lock()
	g.unused = true
	g.session.unlock()
	_ = g.Release(context.Background())
}
