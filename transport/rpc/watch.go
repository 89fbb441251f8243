package rpc

import (
	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// Watch implements lockdv1.LockdServer. A client that stops reading blocks only this call, and
// eventually gets ErrCompacted.
func (s *lockdServer) Watch(r *lockdv1.WatchRequest, to grpc.ServerStreamingServer[lockdv1.Events]) error {
	ctx := to.Context()
	who := s.service.Authorizer.CallerOf(ctx)
	q := backend.WatchQuery{
		Prefix: r.GetPrefix(), After: api.Index(r.GetAfter()), Stores: wire.HasHint(ctx, wire.StoresKey),
	}
	for events, err := range s.service.Watch(ctx, who, lockdv1.Lockd_Watch_FullMethodName, q) {
		if err != nil {
			return wire.StatusError(err)
		}
		for m := range wire.EventsMessages(events) {
			m.Stores = q.Stores // without it, an observer of 0.2.0 polls every second
			if err := to.Send(m); err != nil {
				return err
			}
		}
	}
	return nil
}
