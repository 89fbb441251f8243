package admin

import (
	"context"

	"github.com/lockd-io/lockd/fsm/api"
)

// A ClientOperator lists and ends client sessions. Every node implements it.
type ClientOperator interface {
	// Clients lists sessions and each identity's quota usage.
	Clients(ctx context.Context, q ClientQuery) (Clients, error)
	// EndSession ends a session with all its holds and waits, and notifies its client. ended is
	// false if there was no such session.
	EndSession(ctx context.Context, id api.SessionID) (ended bool, err error)
	// EndIdentity ends an identity's sessions and its sessionless state: HTTP locks and waits,
	// Redis keys, and etcd keys and leases. It returns how many it ended. It can be retried after a
	// partial failure.
	EndIdentity(ctx context.Context, identity string) (ended int, err error)
}

// A ClientQuery requests a page of sessions and a page of identities. Each has at most Limit
// entries, or 1,000 if Limit is 0.
type ClientQuery struct {
	api.ClientFilter
	After         api.SessionID
	AfterIdentity string
	Limit         int
}

// Clients is the result of a ClientQuery.
type Clients struct {
	Sessions []api.ClientView
	// More is the After value for the next page, or 0 on the last page. A page may be empty even if
	// it is not the last.
	More       api.SessionID
	Identities []api.IdentityView
	HoldNames  []string // the first names that the queried identity holds without a session
}

// A Quota is an identity's usage of a resource, and its current allowance.
type Quota = api.Quota
