package session

import (
	"context"
	"errors"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// The calls in this file start a grace period (retain.go), so make them only for a program that
// gets their result. A library that watches a grant for its own purposes uses Grant.Cause or
// Unnoticed. Otherwise it would free a lock under work that knows of no loss.

// A lossError is the error of an acquire that would re-enter its owner's lost grants.
type lossError struct {
	error
	grants []*Grant
}

func (e *lossError) Unwrap() error { return e.error }

// See records that the program has got this error from an acquire. Acquire does that itself, unless
// it runs in the background.
func See(err error) {
	if lost, is := errors.AsType[*lossError](err); is {
		for _, g := range lost.grants {
			g.see()
		}
	}
}

func (g *Grant) see() {
	g.session.mu.Lock()
	defer g.session.unlock()
	g.session.beginGrace(g, checked)
}

// seen returns the result of the program's call on the grant. It does not count for enclosing
// grants: the caller might be a background goroutine, whose error their work never gets.
func (g *Grant) seen(err error) error {
	if errors.Is(err, backend.ErrLost) {
		g.see()
	}
	return err
}

// check returns the grant's deadline, or why its work must stop.
func (g *Grant) check() (until time.Duration, err error) {
	s := g.session
	var enclosing chain
	s.mu.Lock()
	s.expire(s.now())
	valid := g.cause == nil
	if valid {
		until = s.validUntil(g)
	}
	if g.contexts != nil {
		enclosing = g.contexts.enclosing
	}
	s.unlock()
	if !valid {
		return 0, g.seen(g.Cause())
	}
	return until, enclosing.loss()
}

// Err is Cause for the program. Under a function, it also reports the loss of an enclosing grant.
func (g *Grant) Err() error {
	_, err := g.check()
	return err
}

// ValidUntil returns when the grant ends without a further renewal, or the zero time if Err fails.
func (g *Grant) ValidUntil() time.Time {
	until, err := g.check()
	if err != nil {
		return time.Time{}
	}
	return g.session.wallTime(until)
}

// Done returns a channel that is closed when the grant ends.
func (g *Grant) Done() <-chan struct{} {
	s := g.session
	s.mu.Lock()
	c := g.contextsLocked()
	g.addNotification(c)
	ended := c.cause != nil
	s.unlock()
	if ended {
		c.cancel()
	}
	return c.done
}

// addNotification records that the program has asked to be notified of the grant's end. Session.mu
// must be held.
func (g *Grant) addNotification(c *grantContexts) {
	c.notifications++
	if errors.Is(c.cause, backend.ErrLost) {
		g.session.beginGrace(g, notified)
	}
}

type unnoticed struct{ context.Context }

// Unnoticed returns an empty context. If it is the direct parent of a grant's Context, that does
// not count as notifying the program.
func Unnoticed() context.Context { return unnoticed{context.Background()} }
