package session

import (
	"context"
	"errors"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Report describes the end of an acquire or the loss of a grant: see lockapi.Report.
type Report struct {
	Lost   bool
	Specs  []api.LockSpec
	Token  api.Token
	Wait   time.Duration
	Queued bool
	Held   time.Duration
	Err    error
}

// A Hook receives reports: see lockapi.Options.OnReport.
type Hook func(context.Context, Report)

// And returns a hook that calls h and then next. Either can be nil.
func (h Hook) And(next Hook) Hook {
	switch {
	case h == nil:
		return next
	case next == nil:
		return h
	}
	return func(ctx context.Context, r Report) {
		h(ctx, r)
		next(ctx, r)
	}
}

// acquireAndReport is Acquire with a hook.
func (c *Client) acquireAndReport(ctx context.Context, q *Request, wait bool, hook Hook) (*Grant, error) {
	r := Report{Specs: q.Specs}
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
			c.Go(Hold{g, r.Token}.Discard)
		}
	}()
	hook(ctx, r)
	returned = true
	g.watchLoss(ctx, hook, began+r.Wait)
	return g, nil
}

// A lossWatch reports the loss of one hold. It is immutable.
type lossWatch struct {
	ctx   context.Context
	hook  Hook
	token api.Token // the hold's, because a cached grant's next hold gets its own watch only later
	since time.Duration
}

// ReportLoss has Config.OnReport report the loss of a grant that Acquire did not return, such as a
// converted one. g can be nil.
func (g *Grant) ReportLoss(ctx context.Context) {
	if g != nil && g.session.client.config.OnReport != nil {
		g.watchLoss(ctx, g.session.client.config.OnReport, g.session.now())
	}
}

// watchLoss reports the loss of the grant's current hold, even if it has already happened.
func (g *Grant) watchLoss(ctx context.Context, hook Hook, since time.Duration) {
	w := &lossWatch{context.WithoutCancel(ctx), hook, g.token, since}
	g.session.mu.Lock()
	defer g.session.unlock()
	g.watch = w
	if errors.Is(g.cause, backend.ErrLost) {
		g.lost(g.cause)
	}
}

// lost reports a loss on a new goroutine, so that the hook cannot delay the session. Session.mu
// must be held, and a cached grant must be pinned.
func (g *Grant) lost(cause error) {
	if w := g.watch; w != nil && w.token == g.token {
		go w.hook(w.ctx, Report{Lost: true, Specs: g.specs(), Token: w.token, Held: g.session.now() - w.since, Err: cause})
	}
}
