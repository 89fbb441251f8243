package session

import (
	"context"
	"errors"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A HookEvent describes the end of an acquire or the loss of a grant: see lockapi.Report.
type HookEvent struct {
	Lost   bool
	Specs  []api.LockSpec
	Token  api.Token
	Wait   time.Duration
	Queued bool
	Held   time.Duration
	Err    error
}

// A Hook receives those events: see lockapi.Options.OnReport.
type Hook func(context.Context, HookEvent)

// And returns a hook that calls h and then next. Either can be nil.
func (h Hook) And(next Hook) Hook {
	switch {
	case h == nil:
		return next
	case next == nil:
		return h
	}
	return func(ctx context.Context, r HookEvent) {
		h(ctx, r)
		next(ctx, r)
	}
}

// acquireAndReport is Acquire with a hook.
func (c *Client) acquireAndReport(ctx context.Context, q *Request, wait bool, hook Hook) (*Grant, error) {
	r := HookEvent{Specs: q.Specs}
	if q.Specs == nil {
		r.Specs = []api.LockSpec{q.Spec}
	}
	began := c.now()
	g, err := c.acquire(ctx, q, wait, &r.Queued)
	r.Wait = c.now() - began
	if err != nil {
		r.Err = c.Explain(err)
		hook(ctx, r)
		return nil, err
	}
	r.Token = g.token
	returned := false
	defer func() {
		if !returned { // the hook has panicked, so the caller cannot release the grant
			c.Go(g.Discard)
		}
	}()
	hook(ctx, r)
	returned = true
	g.watchLoss(ctx, hook, began+r.Wait)
	return g, nil
}

// A lossWatch reports the loss of one grant. It is immutable.
type lossWatch struct {
	ctx   context.Context
	hook  Hook
	since time.Duration
}

// ReportLoss has Config.OnReport report the loss of a grant that Acquire did not return, such as a
// converted one. g can be nil.
func (g *Grant) ReportLoss(ctx context.Context) {
	if g != nil && g.session.client.config.OnReport != nil {
		g.watchLoss(ctx, g.session.client.config.OnReport, g.session.now())
	}
}

// watchLoss reports the loss of the grant, even if it has already happened.
func (g *Grant) watchLoss(ctx context.Context, hook Hook, since time.Duration) {
	w := &lossWatch{context.WithoutCancel(ctx), hook, since}
	g.session.mu.Lock()
	defer g.session.unlock()
	g.watch = w
	if errors.Is(g.cause, backend.ErrLost) {
		g.lost(g.cause)
	}
}

// lost reports the grant's first loss on a new goroutine, so that the hook cannot delay the
// session. Session.mu must be held.
func (g *Grant) lost(cause error) {
	if w := g.watch; w != nil {
		g.watch = nil
		held := g.session.now() - w.since
		go w.hook(w.ctx, HookEvent{Lost: true, Specs: g.specs(), Token: g.token, Held: held, Err: cause})
	}
}
