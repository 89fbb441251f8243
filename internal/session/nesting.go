package session

import (
	"context"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A client that acquires one lock while holding another can deadlock with a client that does the
// reverse. The state machine detects that immediately if it knows that the two acquires belong
// together: they have the same explicit owner, or the second is nested in the first, because its
// context derives from Grant.Context or Within.

type withinKey struct{}

// Within returns a context whose acquires are nested in the grants of chain.
func Within(ctx context.Context, chain []fsm.GrantRef) context.Context {
	if len(chain) == 0 {
		return ctx
	}
	return context.WithValue(ctx, withinKey{}, backend.TrimChain(chain))
}

// ChainOf returns the grants in which a context's acquires are nested.
func ChainOf(ctx context.Context) []fsm.GrantRef {
	chain, _ := ctx.Value(withinKey{}).([]fsm.GrantRef)
	return chain
}

// Chain returns references to the grants in which g is nested, followed by one to g.
func (g *Grant) Chain() []fsm.GrantRef {
	return append(g.within[:len(g.within):len(g.within)], backend.Ref(g.session.id, g.session.secret, g.id))
}

// nest records in which grants the acquire is nested, and enables deadlock detection if its owner
// might hold other locks. A backend without deadlock detection is not told, but the chain is kept,
// because locks from another backend can be nested further in.
func (a *pendingAcquire) nest(ctx context.Context, in *Client, holds bool) {
	a.within = ChainOf(ctx)
	if !in.capabilities.Deadlocks {
		return
	}
	c := &a.cmd
	c.Within = a.within
	c.Detect = !in.config.WaitInDeadlocks && (holds && c.Wait != 0 || len(c.Within) > 0)
}
