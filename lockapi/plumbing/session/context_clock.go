package session

import (
	"context"
	"sync/atomic"
	"time"
)

// noticeInterval is how often a session whose holds have contexts reads the clock. Timers stop
// while the host sleeps, and a goroutine that is blocked on a context checks nothing.
const noticeInterval = time.Second

// A clockedContext is a hold's context whose Done and Err read the clock (R5). After a pause, the
// work often runs before the timer that would cancel it.
type clockedContext struct {
	context.Context
	hold  Hold
	outer *clockedContext // of the enclosing hold, or nil
	// until is a deadline that the hold once had. Deadlines never move backward (L6), so a check
	// before then needs no mutex.
	until atomic.Int64
}

type clockedKey struct{}

func withClock(ctx context.Context, h Hold, until time.Duration) context.Context {
	c := &clockedContext{Context: ctx, hold: h}
	c.outer, _ = ctx.Value(clockedKey{}).(*clockedContext)
	c.until.Store(int64(until))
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

// check ends the expired ones among the hold and those that enclose it.
func (c *clockedContext) check() {
	for ; c != nil && c.Context.Err() == nil; c = c.outer {
		if c.hold.grant.session.now() >= time.Duration(c.until.Load()) {
			_, until, _ := c.hold.observe()
			c.until.Store(int64(until))
		}
	}
}
