package session

import (
	"context"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A client that acquires one lock while holding another can deadlock with a client that does the
// reverse. The state machine detects that immediately if it knows that the two acquires belong
// together: they have the same explicit owner, or the second is nested in the first, because its
// context derives from Grant.Context or Within.

type withinKey struct{}

type campaignKey struct{}

// AsCampaign returns a context whose acquire is a campaign. Its owner is a candidate, which gives
// up one leadership whether or not it gets another, so the owner's other locks cause no deadlock.
func AsCampaign(ctx context.Context) context.Context {
	return context.WithValue(ctx, campaignKey{}, true)
}

// A chain lists the grants in which work is nested, outermost first. It is immutable.
type chain []link

// A link is one grant of a chain. hold is set if that is a grant of this process.
type link struct {
	ref  api.GrantRef
	hold Hold
}

// Within returns a context whose acquires are nested in these grants, and in no others.
func Within(ctx context.Context, refs []api.GrantRef) context.Context {
	all := make(chain, len(refs))
	for i, ref := range refs {
		all[i].ref = ref
	}
	return all.in(ctx)
}

// in returns a context whose acquires are nested in the chain.
func (c chain) in(ctx context.Context) context.Context {
	return context.WithValue(ctx, withinKey{}, c[max(0, len(c)-api.WithinMax):])
}

// and returns the chain followed by a hold, unless it has that hold.
func (c chain) and(h Hold) chain { return c.union(chain{{h.grant.ref(), h}}) }

func (c chain) has(h Hold) bool {
	return slices.ContainsFunc(c, func(l link) bool { return l.hold == h })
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

// refs returns the chain for a client's service or, if that is nil, for another process. To them, a
// cached grant's next hold would look like the one in the chain. So refs omits holds that have
// ended, and pins the others.
func (c chain) refs(to *Client) (all []api.GrantRef) {
	for _, l := range c {
		switch g := l.hold.grant; {
		case g == nil:
			all = append(all, l.ref)
		//fault:pending-release-encloses false
		case g.release.background.Load(): // the service might still have it
		//fault:ended-hold-encloses false
		case !l.hold.pin():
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
		if g := l.hold.grant; g != nil && g.session == s {
			g.release.enclosed = true
		}
	}
}

func chainOf(ctx context.Context) chain {
	c, _ := ctx.Value(withinKey{}).(chain)
	return c
}

// ChainOf returns the grants in which a context's acquires are nested.
func ChainOf(ctx context.Context) []api.GrantRef { return chainOf(ctx).refs(nil) }

// Chain returns references to the grants in which g is nested, followed by one to g.
func (g *Grant) Chain() []api.GrantRef { return append(g.within.refs(nil), g.ref().Narrow()) }

func (g *Grant) ref() api.GrantRef { return backend.Ref(g.session.id, g.session.secret, g.id) }

// nest records in which grants the acquire is nested, and enables deadlock detection if its owner
// might hold other locks. A backend without deadlock detection is not told, but the chain is kept,
// because locks from another backend can be nested further in.
func (a *pendingAcquire) nest(ctx context.Context, in *Client, holds bool) {
	a.within = chainOf(ctx)
	if !in.capabilities.Deadlocks {
		return
	}
	c := &a.cmd
	c.Within = a.within.refs(in)
	c.Detect = !in.config.WaitInDeadlocks && (holds && c.Wait != 0 || len(c.Within) > 0)
}
