package session

import (
	"context"
	"time"
)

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
