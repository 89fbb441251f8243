// Package granttest shortens tests that use a grant's context in an expression.
package granttest

import "context"

// A Grant is a lockapi.Grant, an election.Leadership or a manager.Hold.
type Grant interface {
	Context(parent context.Context) (context.Context, context.CancelFunc)
}

// Context returns a context that is nested in the grant, and ends only with it.
func Context(g Grant) context.Context {
	ctx, _ := g.Context(context.Background())
	return ctx
}
