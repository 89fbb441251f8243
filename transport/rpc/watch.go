package rpc

import (
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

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
	// A successor accepts its predecessor's clients, who must not take its indexes for their log's.
	if own, err := s.service.Status(ctx); err == nil && own.ClusterID != "" {
		if err := to.SetHeader(metadata.Pairs(wire.ClusterKey, own.ClusterID)); err != nil {
			return err
		}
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
