package agent

import (
	"context"
	"fmt"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// Keyspace sends a request for the etcd client with the given identity. It takes effect at most
// once. If the agent's session ends and leaves the outcome open, the error is ErrUnknown.
//
// If expires is nonzero, the request has no effect after that machine time, and the error is
// ErrUnavailable.
//
// If ctx ends first, the error matches ctx's and either ErrUnknown (the agent keeps trying, unless
// expires is set) or ErrUnavailable (nothing was done).
func (a *Agent) Keyspace(
	ctx context.Context, identity string, r *keyspace.Request, expires api.Instant,
) (*keyspace.Response, error) {
	c := api.Command{
		Op: api.OpKeyspace, Body: string(fsm.AppendKeyspaceRequest(nil, r)), Expires: expires, Identity: identity,
	}
	priority := session.Ordinary
	if r.Keeps() {
		priority = session.Urgent
	}
	result, err := a.do(ctx, c, priority)
	if err == nil && result.Status != api.StatusOK {
		err = backend.ErrorOf(result)
	}
	if err != nil {
		return nil, fmt.Errorf("keyspace: %w", err)
	}
	return fsm.DecodeKeyspaceResponse(result.KeyspaceResponse())
}
