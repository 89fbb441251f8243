package session

import (
	"context"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Whoever acquires a lock while he holds another one may wait for himself: for somebody who waits for what he holds. The machine finds that at once if
// it knows that both acquires belong together. They do if they have the same owner (WithOwner), or if the second one is within the first: its context comes
// from Grant.Context, or from Within.

type withinKey struct{}

// Within returns a context for work that is done while other grants are held, and that ends before they are released. An acquire with it that would
// wait for ever, because of those grants, gets ErrDeadlock. Grant.Context is within its grant already: this is for other processes, with what Grant.Chain has
// returned there.
func Within(ctx context.Context, chain []fsm.GrantRef) context.Context {
	if len(chain) == 0 {
		return ctx
	}
	return context.WithValue(ctx, withinKey{}, backend.TrimChain(chain))
}

// Chain names the grant for Within, and before it those within which it was acquired.
func (g *Grant) Chain() []fsm.GrantRef {
	return append(g.within[:len(g.within):len(g.within)], backend.Ref(g.session.id, g.session.secret, g.id))
}

// nest says in an acquire to what it belongs. holds: its owner may have other locks. A service that does not know deadlocks is not told, but locks of another one can follow.
func (a *acquiring) nest(ctx context.Context, in *Client, holds bool) {
	a.within, _ = ctx.Value(withinKey{}).([]fsm.GrantRef)
	if !in.capabilities.Deadlocks {
		return
	}
	c := &a.cmd
	c.Within = a.within
	c.Detect = c.Wait != 0 && !in.config.WaitInDeadlocks && (holds || len(c.Within) > 0)
}
