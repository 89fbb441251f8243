package remote

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"google.golang.org/grpc"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

var _ backend.Watcher = (*Backend)(nil)

// errNoEvents ends a silent watch. Nodes send a message every ten seconds.
var errNoEvents = fmt.Errorf("%w: the node has gone silent", backend.ErrUnavailable)

// Watch implements backend.Watcher on the current link. The error is ErrUnavailable when that link
// is replaced.
func (b *Backend) Watch(ctx context.Context, q backend.WatchQuery) iter.Seq2[backend.Events, error] {
	return func(yield func(backend.Events, error) bool) {
		if err := b.watch(ctx, q, yield); err != nil {
			yield(backend.Events{}, err)
		}
	}
}

// watch returns the error that ended the watch, or nil if the caller stopped iterating.
func (b *Backend) watch(ctx context.Context, q backend.WatchQuery, yield func(backend.Events, error) bool) error {
	l, err := b.currentLink(ctx)
	if err != nil {
		return err
	}
	within, end := context.WithCancelCause(ctx)
	defer end(nil)
	silence := time.AfterFunc(watchSilence, func() {
		l.markFailed()
		end(errNoEvents)
	})
	defer silence.Stop()
	messages, err := l.node.Watch(wire.Hint(within, wire.StoresKey, q.Stores),
		&lockdv1.WatchRequest{Prefix: q.Prefix, After: uint64(q.After)}, grpc.MaxCallRecvMsgSize(wire.WatchSizeMax))
	var events backend.Events
	if err == nil {
		events.Cluster = clusterOfWatch(l, messages)
	}
	for err == nil {
		var m *lockdv1.Events
		if m, err = messages.Recv(); err != nil {
			break
		}
		silence.Stop() // the reader may take its time
		events.All = wire.AppendEvents(events.All, m)
		if !m.GetMore() {
			events.Index = api.Index(m.GetIndex())
			if !yield(events, nil) {
				return nil
			}
			events.All = nil // the reader may keep them
		}
		silence.Reset(watchSilence)
	}
	definite := wire.ErrorOf(err)
	switch {
	case within.Err() != nil:
		return context.Cause(within)
	case b.ctx.Err() != nil:
		return backend.ErrClosed
	case errors.Is(definite, backend.ErrForbidden):
		b.checkRotation(l)
		if l.outdated.Load() { // the next link uses the new auth token
			return fmt.Errorf("%w: %w", backend.ErrUnavailable, err)
		}
	}
	return definite
}

// clusterOfWatch returns the cluster that serves a watch. gRPC might have redialed the link's
// connection, so the link's hello counts only for a node of 0.2.0, which sends no such header.
func clusterOfWatch(l *link, watch grpc.ClientStream) string {
	header, _ := watch.Header() // Recv returns the error
	if ids := header.Get(wire.ClusterKey); len(ids) > 0 {
		return ids[0]
	}
	return l.hello.Load().GetClusterId()
}
