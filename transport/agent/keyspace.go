package agent

import (
	"context"
	"fmt"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/internal/session"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Keyspace sends a request for an etcd client with this identity. It takes effect at most once: if that cannot be told, because
// this agent's own session has ended meanwhile, the error is ErrUnknown.
//
// Unless expires is 0, the request has no effect after that machine time: the error is ErrUnavailable then.
//
// If ctx ends first, the error is ctx's and either ErrUnknown, and the agent continues unless the request expires, or
// ErrUnavailable, and nothing was done.
func (a *Agent) Keyspace(ctx context.Context, identity string, r *keyspace.Request, expires fsm.Instant) (*keyspace.Response, error) {
	c := fsm.Command{Op: fsm.OpKeyspace, Body: string(fsm.AppendKeyspaceRequest(nil, r)), Expires: expires, Identity: identity}
	priority := session.Ordinary
	if r.Keeps() {
		priority = session.Urgent
	}
	result, err := a.do(ctx, c, priority)
	if err == nil && result.Status != fsm.StatusOK {
		err = backend.ErrorOf(result)
	}
	if err != nil {
		return nil, fmt.Errorf("keyspace: %w", err)
	}
	return fsm.DecodeKeyspaceResponse(result.Body)
}
