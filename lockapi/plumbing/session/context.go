package session

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// grantContexts are the contexts that end with a grant.
type grantContexts struct {
	// until is a deadline that the grant once had, or 0 after a loss. Deadlines never move backward
	// (L6), so a check before then needs no mutex. It is written under Session.mu.
	until atomic.Int64
	// released says that the grant has ended without a loss, or was released after it.
	released atomic.Bool

	// Session.mu guards the fields below.
	current   *period
	signal    *period // the one whose channel Done has returned, or nil
	enclosing chain   // the open links around the grant's functions
	workLoss  error   // an interruption under a function
}

// A period is a time for which a grant is valid without a break. The goroutine that ends it cancels
// its contexts. With context.AfterFunc, work could still see a live context after another goroutine
// has seen the loss.
type period struct {
	done      chan struct{} // closed after the contexts are canceled
	closeDone sync.Once

	// Session.mu guards the fields below. They are immutable once cause is set.
	cause   error                             // why it ended; context.Canceled after a release
	cancels map[*context.CancelCauseFunc]bool // true for a function's context, which outlasts a detach
}

func newPeriod() *period { return &period{done: make(chan struct{})} }

func newGrantContexts(cause error) *grantContexts {
	c := &grantContexts{current: newPeriod()}
	if cause != nil {
		c.end(cause)
	}
	return c
}

// end ends the current period. Session.mu must be held.
func (c *grantContexts) end(cause error) {
	c.current.cause = cause
	c.until.Store(0)
	c.released.Store(!errors.Is(cause, backend.ErrLost))
}

// hasListener reports whether the program learns of the current period's end without a check.
// Session.mu must be held.
func (c *grantContexts) hasListener() bool {
	return c.signal == c.current || len(c.current.cancels) > 0
}

// add registers a function for the current period's end, or returns why it has ended. Session.mu
// must be held.
func (c *grantContexts) add(cancel *context.CancelCauseFunc, isFunction bool) (ended error) {
	p := c.current
	if p.cause == nil {
		if p.cancels == nil {
			p.cancels = make(map[*context.CancelCauseFunc]bool)
		}
		p.cancels[cancel] = isFunction
	}
	return p.cause
}

// remove undoes add. Session.mu must be held.
func (c *grantContexts) remove(cancel *context.CancelCauseFunc) {
	if c.current.cause == nil {
		//fault:canceled-context-is-kept skip
		delete(c.current.cancels, cancel)
	}
}

// cancel cancels the contexts of a period that has ended, unless p is nil. That can run application
// code, so no mutex must be held. It is idempotent.
func (p *period) cancel() {
	if p == nil {
		return
	}
	for cancel, isFunction := range p.cancels {
		if !isFunction || !errors.Is(p.cause, errDetached) {
			(*cancel)(p.cause)
		}
	}
	p.closeDone.Do(func() { close(p.done) })
}

// contextsLocked checks the grant for the program, and returns its contexts. Session.mu must be
// held.
func (g *Grant) contextsLocked() *grantContexts {
	now := g.session.now()
	g.session.expire(now)
	g.noteCheck(now)
	if g.contexts == nil {
		g.contexts = newGrantContexts(g.cause)
	}
	if g.state.isLive() {
		g.contexts.until.Store(int64(g.session.validUntil(g)))
	}
	if !g.session.hasContexts {
		g.session.hasContexts = true
		g.session.wakeRenewals()
	}
	return g.contexts
}

// useError returns the error for using a grant that has ended with cause, or nil if that is nil.
func useError(cause error) error {
	switch {
	case !errors.Is(cause, context.Canceled):
		return cause
	case errors.Is(cause, errDetached):
		return errUseOfDetached
	}
	return backend.ErrNotHeld
}

// Context returns a context that is nested in the grant, and ends with its current period or with
// parent. The grant forgets the context once it has ended.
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
	ended := c.add(&cancel, isFunction)
	if ended != nil {
		s.tellToStop(g)
	}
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
		c.remove(&cancel)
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

// noticeInterval is how often a session whose grants have contexts reads the clock. Timers stop
// while the host sleeps, and a goroutine that is blocked on a context checks nothing.
const noticeInterval = time.Second

// A clockedContext is a grant's context whose Done and Err read the clock (R5). After a pause, the
// work often runs before the timer that would cancel it.
type clockedContext struct {
	context.Context
	self      link
	enclosing chain           // the other grants whose loss ends a function's context
	outer     *clockedContext // from which this one derives, or nil
}

type clockedKey struct{}

func withClock(ctx context.Context, self link, enclosing chain) context.Context {
	c := &clockedContext{Context: ctx, self: self, enclosing: enclosing}
	c.outer, _ = ctx.Value(clockedKey{}).(*clockedContext)
	return c
}

// Done implements context.Context.
func (c *clockedContext) Done() <-chan struct{} {
	c.check()
	return c.Context.Done()
}

// Err implements context.Context.
func (c *clockedContext) Err() error {
	//fault:context-ignores-clock skip
	c.check()
	return c.Context.Err()
}

// Value implements context.Context.
func (c *clockedContext) Value(key any) any {
	if key == (clockedKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// check ends the expired ones among the grant and those that enclose it.
func (c *clockedContext) check() {
	for ; c != nil && c.Context.Err() == nil; c = c.outer {
		_ = c.self.cause()
		_ = c.enclosing.loss()
	}
}
