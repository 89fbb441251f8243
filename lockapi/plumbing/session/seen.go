package session

import (
	"context"
	"errors"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// The calls in this file start a grace period (retain.go), so make them only for a program that
// gets their result. A library that watches a grant for its own purposes uses Hold.Cause or
// Unnoticed. Otherwise it would free a lock under work that knows of no loss.

// A lossError is the error of a call that has failed because other grants are lost.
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

// disregardIfDetached makes See ignore an enclosing hold's loss that has not ended ctx. Such a
// context usually belongs to a background goroutine, whose error the hold's own work never gets.
func disregardIfDetached(ctx context.Context, err error) {
	//fault:detached-acquire-frees-work false
	if lost, is := errors.AsType[*lossError](err); is && errors.Is(err, ErrEnclosingLost) && LossOf(ctx) == nil {
		lost.grants = nil
	}
}

func (g *Grant) see() {
	g.session.mu.Lock()
	defer g.session.unlock()
	g.session.beginGrace(g, checked)
}

// seen returns the result of the program's call on the hold. One outage ends nested grants
// together, and work usually checks only the innermost, so a loss counts for all that are lost.
func (h Hold) seen(err error) error {
	if errors.Is(err, backend.ErrLost) {
		See(err)
		h.grant.see()
		h.grant.session.mu.Lock()
		c, within := h.contextsLocked()
		within = within.union(c.enclosing)
		h.grant.session.unlock()
		See(within.open().loss())
	}
	return err
}

// check returns the hold's deadline, or why its work must stop.
func (h Hold) check() (until time.Duration, err error) {
	g, s := h.grant, h.grant.session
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
	if !valid || !h.ifCurrent(nil) {
		return 0, h.seen(h.Cause())
	}
	return until, h.seen(enclosing.loss())
}

// Err is Cause for the program. Under a function, it also reports the loss of an enclosing hold.
func (h Hold) Err() error {
	_, err := h.check()
	return err
}

// ValidUntil returns when the hold ends without a further renewal, or the zero time if Err fails.
func (h Hold) ValidUntil() time.Time {
	until, err := h.check()
	if err != nil {
		return time.Time{}
	}
	return h.grant.session.wallTime(until)
}

// Done returns a channel that is closed when the hold ends.
func (h Hold) Done() <-chan struct{} {
	s := h.grant.session
	s.mu.Lock()
	c, _ := h.contextsLocked()
	h.addNotification(c)
	ended := c.cause != nil
	s.unlock()
	if ended {
		c.cancel()
	}
	return c.done
}

// addNotification records that the program has asked to be notified of the hold's end. Session.mu
// must be held.
func (h Hold) addNotification(c *holdContexts) {
	c.notifications++
	if errors.Is(c.cause, backend.ErrLost) {
		h.grant.session.beginGrace(h.grant, notified)
	}
}

type unnoticed struct{ context.Context }

// Unnoticed returns an empty context. If it is the direct parent of a hold's Context, that does not
// count as notifying the program.
func Unnoticed() context.Context { return unnoticed{context.Background()} }
