package session

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A client that acquires one lock while holding another can deadlock with a client that does the
// reverse. The state machine detects that immediately if it knows that the two acquires belong
// together: they have the same explicit owner, or the second is nested in the first, because its
// context derives from Grant.Context or Within.

// WithinVariable passes the grants of lockd run to its command.
const WithinVariable = "LOCKD_WITHIN"

type withinKey struct{}

type campaignKey struct{}

// AsCampaign returns a context whose acquire is a campaign. Its owner is a candidate, which gives
// up one leadership whether or not it gets another, so the owner's other locks cause no deadlock.
func AsCampaign(ctx context.Context) context.Context {
	return context.WithValue(ctx, campaignKey{}, true)
}

func isCampaign(ctx context.Context) bool { return ctx.Value(campaignKey{}) != nil }

// A chain lists the grants in which work is nested, outermost first. It is immutable.
type chain []link

// A link is one grant of a chain. grant and contexts are set if that is a grant of this process.
type link struct {
	ref      api.GrantRef
	grant    *Grant
	contexts *grantContexts
}

// Within returns a context whose acquires are nested in these grants, and in no others.
func Within(ctx context.Context, refs []api.GrantRef) context.Context { return newChain(refs).in(ctx) }

func newChain(refs []api.GrantRef) chain {
	all := make(chain, len(refs))
	for i, ref := range refs {
		all[i].ref = ref
	}
	return all
}

// in returns a context whose acquires are nested in the chain.
func (c chain) in(ctx context.Context) context.Context {
	return context.WithValue(ctx, withinKey{}, c[max(0, len(c)-api.WithinMax):])
}

func (c chain) has(g *Grant) bool {
	return slices.ContainsFunc(c, func(l link) bool { return l.grant == g })
}

// union returns the chain followed by the other's links that it lacks.
func (c chain) union(other chain) chain {
	c = slices.Clip(c)
	for _, l := range other {
		if !slices.Contains(c, l) {
			c = append(c, l)
		}
	}
	return c
}

// refs returns the chain for a client's service or, if that is nil, for another process.
func (c chain) refs(to *Client) (all []api.GrantRef) {
	for _, l := range c {
		switch g := l.grant; {
		case g == nil:
			all = append(all, l.ref)
		//fault:pending-release-encloses false
		case g.release.mode() == releaseInBackground: // the service might still have it
		case g.session.client == to:
			all = append(all, l.ref)
		default:
			all = append(all, g.ref().Narrow())
		}
	}
	return all
}

// markEnclosing records that an acquire of s is nested in the chain. s.mu must be held.
func (c chain) markEnclosing(s *Session) {
	for _, l := range c {
		if g := l.grant; g != nil && g.session == s {
			g.release.isEnclosing = true
		}
	}
}

func chainOf(ctx context.Context) chain {
	c, _ := ctx.Value(withinKey{}).(chain)
	return c
}

// chainOf returns ctx's chain, even an empty one, or else the chain that the client has inherited.
func (c *Client) chainOf(ctx context.Context) chain {
	if own, has := ctx.Value(withinKey{}).(chain); has {
		return own
	}
	return c.inherited
}

// explainInherited names the source of a nesting that the program has not declared itself.
func (c *Client) explainInherited(within chain, err error) error {
	n := len(c.inherited)
	if n == 0 || !errors.Is(err, backend.ErrDeadlock) || !slices.Contains(within, c.inherited[n-1]) {
		return err
	}
	return fmt.Errorf("%w\n  this program is inside the locks in %s: unset that if lockd run does not wait for it",
		err, WithinVariable)
}

// Chain returns references to the grants in which g is nested, followed by one to g.
func (g *Grant) Chain() []api.GrantRef { return append(g.within.refs(nil), g.ref().Narrow()) }

func (g *Grant) ref() api.GrantRef { return backend.Ref(g.session.id, g.session.secret, g.id) }

// nest records in which grants the acquire is nested, and enables deadlock detection if its owner
// might hold other locks. A backend without deadlock detection is not told, but the chain is kept,
// because locks from another backend can be nested further in. The exception is a store without
// fair queues, which lets a nested reader pass the writers that wait for its enclosing grants.
func (a *pendingAcquire) nest(ctx context.Context, in *Client, holds bool) {
	a.within = in.chainOf(ctx)
	c := &a.cmd
	//fault:redis-hides-nesting in.store != nil -> false
	if in.capabilities.Deadlocks || in.store != nil && !in.capabilities.Fair {
		c.Within = a.within.refs(in)
	}
	if !in.capabilities.Deadlocks {
		return
	}
	c.Detect = !in.config.WaitInDeadlocks && (holds && c.Wait != 0 || len(c.Within) > 0)
}

// checkNesting returns ErrDeadlock if the session's grants in which a is nested keep it from being
// granted. A backend without deadlock detection would report them as another client's, and the
// caller would skip its work, or wait for itself.
func (s *Session) checkNesting(a *pendingAcquire) error {
	if len(a.within) == 0 || s.client.capabilities.Deadlocks || s.client.config.WaitInDeadlocks {
		return nil
	}
	self := api.Party{Session: s.currentID(), Label: s.client.config.Label}
	if cycle := backend.OwnCycle(self, s.enclosingLocks(a), a.cmd.Specs); cycle != nil {
		return &backend.DeadlockError{Cycle: cycle}
	}
	return nil
}

// enclosingLocks returns the locks of the session's valid grants in which a is nested, except those
// that its owner can reenter.
func (s *Session) enclosingLocks(a *pendingAcquire) (held []api.LockSpec) {
	s.mu.Lock()
	defer s.unlock()
	s.expire(s.now())
	var seen []*Grant // a chain can have a grant both from its context and from Within
	for _, l := range a.within {
		g := s.grants[l.ref.Grant]
		if g == nil || !g.state.isLive() || slices.Contains(seen, g) {
			continue
		}
		if own := g.ref(); l.ref == own || l.ref == own.Narrow() {
			seen = append(seen, g)
			held = backend.AppendBlocking(held, g.specs(), g.owner == a.cmd.Owner)
		}
	}
	return held
}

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
