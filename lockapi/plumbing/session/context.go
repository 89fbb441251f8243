package session

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// holdContexts are the contexts that end with a hold. The goroutine that ends the hold cancels
// them. With context.AfterFunc, work could still see a live context after another goroutine has
// seen the loss.
type holdContexts struct {
	done      chan struct{} // closed after the contexts are canceled
	closeDone sync.Once

	// Session.mu guards the fields below until cause is set. They are immutable afterwards.
	cause   error // why the hold ended; context.Canceled after a release
	cancels map[*context.CancelCauseFunc]struct{}
}

// cancel cancels the contexts of a hold that has ended. That can run application code, so no mutex
// must be held. It is idempotent.
func (c *holdContexts) cancel() {
	for cancel := range c.cancels {
		(*cancel)(c.cause)
	}
	c.closeDone.Do(func() { close(c.done) })
}

// contextsLocked checks the clock, and returns the hold's contexts and the grants in which it is
// nested. Session.mu must be held.
func (h Hold) contextsLocked() (_ *holdContexts, within chain) {
	g := h.grant
	g.session.expire(g.session.now())
	if !h.ifCurrent(func(c *cachedGrant) { c.observed, within = true, g.within }) {
		return &holdContexts{done: make(chan struct{}), cause: context.Canceled}, nil
	}
	if g.cached == nil {
		within = g.within
	}
	if g.contexts == nil {
		g.contexts = &holdContexts{done: make(chan struct{}), cause: g.cause}
	}
	if !g.session.hasContexts {
		g.session.hasContexts = true
		g.session.wakeRenewals()
	}
	return g.contexts, within
}

// observe returns the hold's channel, and its deadline or why it has ended. If it has ended, its
// contexts are canceled by the time that observe returns.
func (h Hold) observe() (done <-chan struct{}, until time.Duration, cause error) {
	s := h.grant.session
	s.mu.Lock()
	c, _ := h.contextsLocked()
	if cause = c.cause; cause == nil {
		until = s.validUntil(h.grant)
	}
	s.unlock()
	if cause != nil {
		c.cancel()
	}
	return c.done, until, cause
}

// Done returns a channel that is closed when the hold ends.
func (h Hold) Done() <-chan struct{} {
	done, _, _ := h.observe()
	return done
}

// Err returns the error for using a hold that has ended, or nil if it is valid.
func (h Hold) Err() error {
	_, _, cause := h.observe()
	return useError(cause)
}

// useError returns the error for using a grant that has ended with cause, or nil if that is nil.
func useError(cause error) error {
	if errors.Is(cause, context.Canceled) {
		return backend.ErrNotHeld
	}
	return cause
}

// Context returns a context that is nested in the hold, and ends with it or with parent. The hold
// forgets the context once it has ended.
func (h Hold) Context(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel, _ := h.derive(parent)
	stop := context.AfterFunc(ctx, func() { cancel(nil) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

// derive is Context for a caller that always calls cancel. The error is that of Err.
func (h Hold) derive(parent context.Context) (context.Context, context.CancelCauseFunc, error) {
	ctx, cancel := context.WithCancelCause(parent)
	s := h.grant.session
	s.mu.Lock()
	c, within := h.contextsLocked()
	ended := c.cause
	var until time.Duration
	if ended == nil {
		until = s.validUntil(h.grant)
		if c.cancels == nil {
			c.cancels = make(map[*context.CancelCauseFunc]struct{})
		}
		c.cancels[&cancel] = struct{}{}
	}
	s.unlock()
	if ended != nil {
		cancel(ended)
	}
	cancelAndForget := func(cause error) {
		cancel(cause)
		s.mu.Lock()
		defer s.unlock()
		if c.cause == nil {
			//fault:canceled-context-is-kept skip
			delete(c.cancels, &cancel)
		}
	}
	return within.union(chainOf(parent)).and(h).in(withClock(ctx, h, until)), cancelAndForget, useError(ended)
}

// outlast returns the context for a call that ends the hold, and would thereby cancel a context
// that is nested in it. Such a call keeps ctx's deadline, but gets a TTL instead of its
// cancellation.
func (h Hold) outlast(ctx context.Context) (context.Context, context.CancelFunc) {
	if !chainOf(ctx).has(h) || ctx.Err() != nil {
		return ctx, func() {}
	}
	limit := h.TTL()
	if deadline, has := ctx.Deadline(); has {
		limit = min(limit, time.Until(deadline))
	}
	return context.WithTimeout(context.WithoutCancel(ctx), limit)
}
