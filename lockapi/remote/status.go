package remote

import (
	"context"
	"errors"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// fullNode waits for a link, and then returns "". Instead it returns the endpoint of a node that
// refuses new links because this client has used up its connection quota. Such a node still reports
// its status; see package transport/serving/usage.
func (b *Backend) fullNode(ctx context.Context) string {
	for {
		within, cancel := context.WithTimeout(ctx, helloTimeout)
		_, err := b.currentLink(within)
		cancel()
		unreached, is := errors.AsType[*UnreachedError](err)
		if !is || ctx.Err() != nil {
			return ""
		}
		for _, p := range unreached.Endpoints {
			if errors.Is(p.Err, backend.ErrOverloaded) {
				return p.Endpoint
			}
		}
	}
}

// statusAt returns the status of the node at one of an endpoint's addresses, on a new connection.
func (b *Backend) statusAt(ctx context.Context, endpoint, address string) (s admin.Status, err error) {
	authToken, err := b.options.readAuthToken()
	if err != nil {
		return s, err
	}
	conn, failed, err := b.newConn(endpoint, address, authToken, b.options.dialClear)
	if err != nil {
		return s, err
	}
	defer conn.Close()
	reply, err := lockdv1.NewLockdClient(conn).Status(ctx, &lockdv1.StatusRequest{})
	switch why := failed.Load(); {
	case errors.Is(wire.ErrorOf(err), backend.ErrForbidden):
		return s, wire.ErrorOf(err)
	case err != nil && why != nil:
		return s, *why
	case err != nil:
		return s, b.refusalOf(err)
	}
	return wire.StatusOf(reply), nil
}
