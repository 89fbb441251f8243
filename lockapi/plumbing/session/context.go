package session

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// grantContexts are the contexts that end with a grant. The goroutine that ends the grant cancels
// them. With context.AfterFunc, work could still see a live context after another goroutine has
// seen the loss.
type grantContexts struct {
	done      chan struct{} // closed after the contexts are canceled
	closeDone sync.Once

	// until is a deadline that the grant once had, or 0 after its end. Deadlines never move
	// backward (L6), so a check before then needs no mutex. It is written under Session.mu.
	until atomic.Int64
	// released says that the grant has ended without a loss, or was released after it.
	released atomic.Bool

	// Session.mu guards the fields below. cause and cancels are immutable once cause is set.
	cause         error // why the grant ended; context.Canceled after a release
	cancels       map[*context.CancelCauseFunc]struct{}
	notifications int64 // the program's calls of Done, and its live contexts
	enclosing     chain // the open links around the grant's functions
}

func newGrantContexts(cause error) *grantContexts {
	c := &grantContexts{done: make(chan struct{})}
	if cause != nil {
		c.end(cause)
	}
	return c
}

// end records why the grant has ended. Session.mu must be held.
func (c *grantContexts) end(cause error) {
	c.cause = cause
	c.until.Store(0)
	c.released.Store(!errors.Is(cause, backend.ErrLost))
}

// add registers a function for the grant's end, or returns why it has ended. Session.mu must be
// held.
func (c *grantContexts) add(cancel *context.CancelCauseFunc) (ended error) {
	if c.cause == nil {
		if c.cancels == nil {
			c.cancels = make(map[*context.CancelCauseFunc]struct{})
		}
		c.cancels[cancel] = struct{}{}
	}
	return c.cause
}

// remove undoes add, and reports whether that had an effect. Session.mu must be held.
func (c *grantContexts) remove(cancel *context.CancelCauseFunc) bool {
	before := len(c.cancels)
	if c.cause == nil {
		//fault:canceled-context-is-kept skip
		delete(c.cancels, cancel)
	}
	return len(c.cancels) < before
}

// cancel cancels the contexts of a grant that has ended. That can run application code, so no mutex
// must be held. It is idempotent.
func (c *grantContexts) cancel() {
	for cancel := range c.cancels {
		(*cancel)(c.cause)
	}
	c.closeDone.Do(func() { close(c.done) })
}

// contextsLocked checks the clock, and returns the grant's contexts. Session.mu must be held.
func (g *Grant) contextsLocked() *grantContexts {
	g.session.expire(g.session.now())
	if g.contexts == nil {
		g.contexts = newGrantContexts(g.cause)
	}
	if g.cause == nil {
		g.contexts.until.Store(int64(g.session.validUntil(g)))
	}
	if !g.session.hasContexts {
		g.session.hasContexts = true
		g.session.wakeRenewals()
	}
	return g.contexts
}

// Cause checks the clock, and returns the error for using a grant that has ended, or nil if it is
// valid. If it has ended, its contexts are canceled by the time that Cause returns.
func (g *Grant) Cause() error {
	s := g.session
	s.mu.Lock()
	c := g.contextsLocked()
	cause := c.cause
	s.unlock()
	if cause != nil {
		c.cancel()
	}
	return useError(cause)
}

// useError returns the error for using a grant that has ended with cause, or nil if that is nil.
func useError(cause error) error {
	if errors.Is(cause, context.Canceled) {
		return backend.ErrNotHeld
	}
	return cause
}

// Context returns a context that is nested in the grant, and ends with it or with parent. The grant
// forgets the context once it has ended.
func (g *Grant) Context(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel, _ := g.derive(parent, false)
	stop := context.AfterFunc(ctx, func() { cancel(context.Cause(ctx)) })
	return ctx, func() {
		stop()
		cancel(context.Cause(ctx))
	}
}

// derive is Context for a caller that always calls cancel. A function's context also ends when an
// enclosing grant is lost. The error is that of Cause, or that loss.
func (g *Grant) derive(parent context.Context, isFunction bool) (context.Context, context.CancelCauseFunc, error) {
	ctx, cancel := context.WithCancelCause(parent)
	_, isUnnoticed := parent.(unnoticed)
	//fault:lost-leader-stays g.isTerm -> false
	notifies := !isUnnoticed && (!isFunction || g.isTerm)
	outer := chainOf(parent)
	var enclosing chain
	s := g.session
	s.mu.Lock()
	c := g.contextsLocked()
	within := g.within.union(outer)
	//fault:inner-work-not-told false
	if isFunction {
		enclosing = within.open()
		c.enclosing = enclosing.union(c.enclosing)
	}
	if notifies {
		g.addNotification(c)
	}
	ended := c.add(&cancel)
	s.unlock()
	if ended != nil {
		cancel(ended)
	} else {
		ended = enclosing.loss()
	}
	cancelInChain := enclosing.cancelOnLoss(cancel)
	cancelAndForget := func(cause error) {
		cancelInChain(cause)
		s.mu.Lock()
		defer s.unlock()
		// If an enclosing grant's loss has ended the context first, the program was still notified.
		if c.remove(&cancel) && notifies && !errors.Is(cause, backend.ErrLost) {
			c.notifications--
		}
	}
	self := link{g.ref(), g, c}
	return within.union(chain{self}).in(withClock(ctx, self, enclosing)), cancelAndForget, useError(ended)
}

// outlast returns the context for a call that ends the grant, and would thereby cancel a context
// that is nested in it. Such a call keeps ctx's deadline, but gets a TTL instead of its
// cancellation.
func (g *Grant) outlast(ctx context.Context) (context.Context, context.CancelFunc) {
	if !chainOf(ctx).has(g) || ctx.Err() != nil {
		return ctx, func() {}
	}
	limit := g.TTL()
	if deadline, has := ctx.Deadline(); has {
		limit = min(limit, time.Until(deadline))
	}
	return context.WithTimeout(context.WithoutCancel(ctx), limit)
}
