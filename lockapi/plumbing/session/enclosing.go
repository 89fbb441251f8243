package session

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// A worker holds "tenant", and waits for "total". It loses "tenant", and another worker gets that.
// If the first were still granted "total", it would start the tenant's task next to the second,
// under a valid grant. So nothing starts inside a lost lock, and what runs there is told to stop.
// That follows the chain rather than the context's cancellation, which the program can remove.

// ErrEnclosingLost accompanies ErrLost if the lost grant encloses the call. A retry is futile.
var ErrEnclosingLost = errors.New("an enclosing lock has ended")

// isClosed reports whether the link's loss cannot concern a new call: it is another process's, or
// the program has released it.
func (l link) isClosed() bool { return l.contexts == nil || l.contexts.released.Load() }

// open returns the chain without its closed links.
func (c chain) open() (open chain) {
	if !slices.ContainsFunc(c, link.isClosed) {
		return c
	}
	for _, l := range c {
		if !l.isClosed() {
			open = append(open, l)
		}
	}
	return open
}

// stopEnclosing records that the program has released a grant that had ended. mu must be held.
func (g *Grant) stopEnclosing() {
	if g.contexts != nil {
		g.contexts.released.Store(true)
	}
}

// cause is Grant.Cause for a link of this process. It needs no mutex while the grant is valid.
func (l link) cause() error {
	if l.grant.session.now() < time.Duration(l.contexts.until.Load()) {
		return nil
	}
	return l.grant.Cause()
}

// loss checks the clock, and returns an error if a grant is lost. c must be a result of open.
func (c chain) loss() error {
	for _, l := range c {
		if cause := l.cause(); errors.Is(cause, backend.ErrLost) {
			return fmt.Errorf("%w: %q: %w", ErrEnclosingLost, l.grant.spec.Name, cause)
		}
	}
	return nil
}

// cancelOnLoss arranges for cancel to be called when a grant is lost. It returns a replacement for
// cancel, which the caller must call. c must be a result of open.
func (c chain) cancelOnLoss(cancel context.CancelCauseFunc) context.CancelCauseFunc {
	if len(c) == 0 {
		return cancel
	}
	ifLost := context.CancelCauseFunc(func(cause error) {
		if errors.Is(cause, backend.ErrLost) {
			cancel(cause)
		}
	})
	for _, l := range c {
		s := l.grant.session
		s.mu.Lock()
		ended := l.contexts.add(&ifLost, false)
		s.unlock()
		ifLost(ended)
	}
	return func(cause error) {
		cancel(cause)
		for _, l := range c {
			s := l.grant.session
			s.mu.Lock()
			l.contexts.remove(&ifLost)
			s.unlock()
		}
	}
}

// untilLoss returns the context for an acquire that is nested in c, which must be a result of open.
func (c chain) untilLoss(ctx context.Context) (context.Context, context.CancelCauseFunc) {
	if len(c) == 0 {
		return ctx, func(error) {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	return ctx, c.cancelOnLoss(cancel)
}

// LossOf returns ctx's cause if that is the loss of a grant in which it is nested, and otherwise
// nil. An errgroup's context, for one, can have the loss of an unrelated lock as its cause.
func LossOf(ctx context.Context) error {
	cause := context.Cause(ctx)
	lapse, _ := errors.AsType[*interruption](cause) // its grants might be valid again
	hasCause := func(l link) bool {
		return l.contexts != nil && (errors.Is(cause, l.cause()) || lapse != nil && lapse.session == l.grant.session)
	}
	if errors.Is(cause, backend.ErrLost) && slices.ContainsFunc(chainOf(ctx), hasCause) {
		return cause
	}
	return nil
}

// explain replaces the error of an acquire under untilLoss if a grant is lost. Callers take a
// cancellation for a shutdown, and ErrNotAcquired to mean that another client does the work.
func (c chain) explain(ctx context.Context, err error) error {
	lost := c.loss()
	if cause := LossOf(ctx); lost == nil && cause != nil { // it has been released since
		lost = fmt.Errorf("%w: %w", ErrEnclosingLost, cause)
	}
	switch {
	case lost == nil:
		return err
	case errors.Is(err, backend.ErrUnknown):
		return fmt.Errorf("%w; the withdrawal is not confirmed: %w", lost, backend.ErrUnknown)
	}
	return lost
}
