package kit

import "context"

// A Grant is a lockapi.Grant, an election.Leadership or a manager.Hold.
type Grant interface {
	Context(parent context.Context) (context.Context, context.CancelFunc)
}

// GrantContext returns a context that is nested in the grant, and ends only with it.
func GrantContext(g Grant) context.Context {
	ctx, _ := g.Context(context.Background())
	return ctx
}
