package etcd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// listPageSize is the number of keys per response when listing.
const listPageSize = 10000

// Inspect implements backend.Backend. It is linearizable, even if q.Stale is set. A session is
// visible only to the process that uses it.
func (b *Backend) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	v, err := b.inspect(ctx, q)
	if err != nil {
		return backend.View{}, err
	}
	if err := b.awaitRevisions(ctx, func() bool { return b.provisional.replaceInView(&v) }); err != nil {
		return backend.View{}, b.failure(err)
	}
	return v, nil
}

// inspect is like Inspect, but its tokens can be provisional.
func (b *Backend) inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if err := ctx.Err(); err != nil {
		return backend.View{}, fmt.Errorf("etcd: %w: %w", backend.ErrUnavailable, err)
	}
	if err := q.Validate(); err != nil {
		return backend.View{}, err
	}
	if q.Jobs {
		return backend.View{}, fmt.Errorf("etcd: %w: jobs need a lockd cluster, or local://", backend.ErrUnsupported)
	}
	queues, more, err := b.page(ctx, q)
	if err != nil {
		return backend.View{}, b.failure(err)
	}
	view, err := b.read(ctx)
	if err != nil {
		return backend.View{}, err
	}
	v := backend.View{Index: view.Applied(), At: view.Now(), More: more}
	for i := range queues {
		l := view.Lock(queues[i].name)
		if b.othersIn(&queues[i]) {
			l = b.merge(ctx, &queues[i], l)
		}
		if l.Kind != 0 || q.Name != "" {
			v.Locks = append(v.Locks, l)
		}
	}
	return v, nil
}

// read returns the state machine's current view.
func (b *Backend) read(ctx context.Context) (*fsm.View, error) {
	if err := b.lockFresh(ctx, 0); err != nil {
		return nil, b.failure(err)
	}
	defer b.mu.Unlock()
	b.apply(nil, api.Command{Op: api.OpRead, Nonce: backend.NewNonce()})
	b.flush()
	return b.machine.State.View(), nil
}

// page returns the queues of one page of names, sorted. It omits those with only other programs'
// data, so a page can be short. Only the last can be empty.
func (b *Backend) page(ctx context.Context, q backend.Query) (queues []queueAt, more bool, err error) {
	if q.Name != "" {
		queues, err = b.readQueues(ctx, []string{q.Name})
		return queues, false, err
	}
	all, err := b.candidates(ctx, q)
	for more = true; err == nil && more && len(queues) == 0; {
		var names []string
		names, more = q.Page(slices.Clone(all))
		queues, err = b.readQueues(ctx, names)
		queues = slices.DeleteFunc(queues, func(q queueAt) bool { return !slices.ContainsFunc(q.keys, isRequest) })
		if more {
			q.After = names[len(names)-1]
		}
	}
	return queues, more, err
}

// candidates returns the names under a query's prefix that have a key whose name could be a
// request's. It reads no values.
func (b *Backend) candidates(ctx context.Context, q backend.Query) (names []string, err error) {
	from, to := b.prefix+q.Prefix, clientv3.GetPrefixRangeEnd(b.prefix+q.Prefix)
	if from == "" {
		from = "\x00" // the first key
	}
	for {
		r, err := b.client.Get(ctx, from, clientv3.WithRange(to), clientv3.WithKeysOnly(), clientv3.WithLimit(listPageSize))
		if err != nil {
			return nil, err
		}
		for _, kv := range r.Kvs {
			if name, queued := b.lockOf(string(kv.Key)); queued && leaseIn(kv.Key) != 0 {
				names = append(names, name)
			}
		}
		if !r.More {
			slices.Sort(names)
			return slices.Compact(names), nil
		}
		from = string(r.Kvs[len(r.Kvs)-1].Key) + "\x00"
	}
}

// readQueues reads the queues of sorted names, with their drawn keys.
func (b *Backend) readQueues(ctx context.Context, names []string) (all []queueAt, err error) {
	err = inBatches(&b.batch, names, func(some []string) error {
		var looks []clientv3.Op
		for _, name := range some {
			looks = append(looks, b.opReadQueue(name))
		}
		r, err := b.client.Txn(ctx).Then(append(looks, b.opReadDrawn(some[0], some[len(some)-1]))...).Commit()
		if err != nil {
			return err
		}
		drawn := make(map[string]*mvccpb.KeyValue)
		for _, kv := range r.Responses[len(some)].GetResponseRange().Kvs {
			drawn[string(kv.Key)] = kv
		}
		for i, name := range some {
			q := b.seenQueue(name, r.Header.Revision, r.Responses[i].GetResponseRange().Kvs)
			q.drawn = drawn
			all = append(all, q)
		}
		return nil
	})
	return all, err
}

// othersIn reports whether another process is in a queue.
func (b *Backend) othersIn(q *queueAt) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(q.keys, func(kv *mvccpb.KeyValue) bool { return !b.isOurs(kv) })
}

// merge describes a queue that includes other processes. A scratch state machine determines the
// holders; ours supplies the details of local holds.
func (b *Backend) merge(ctx context.Context, q *queueAt, ours api.LockView) api.LockView {
	other := newObserver()
	for _, kv := range b.withoutPredecessors(q) {
		other.add(q.name, kv, cmp.Or(b.drawnToken(q, kv), api.Token(kv.ModRevision)))
	}
	l := other.state.View().Lock(q.name)
	for i := range l.Holders {
		h := &l.Holders[i]
		known := slices.IndexFunc(ours.Holders, func(o api.HolderView) bool {
			return o.Session == h.Session && o.Owner == h.Owner && (h.Mode != api.Counted || o.Token == h.Token)
		})
		if known >= 0 {
			*h = ours.Holders[known]
			continue
		}
		h.Held = api.NotRecorded
		if key, isForeign := other.foreign[h.Owner]; isForeign {
			h.Label, h.Owner = describeForeign(key), ""
		}
		if h.Session == noLease {
			h.Session, h.Expires = 0, 0
			continue
		}
		h.Expires = b.remainingTTL(ctx, h.Session)
	}
	for i := range l.Waiters {
		w := &l.Waiters[i]
		w.Waiting = api.NotRecorded
		if key, isForeign := other.foreign[w.Owner]; isForeign {
			w.Label, w.Owner = describeForeign(key), ""
		}
	}
	return l
}

// remainingTTL returns the time until a lease expires, or 0 if that is unknown.
func (b *Backend) remainingTTL(ctx context.Context, id api.SessionID) api.Duration {
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	r, err := b.leases.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: int64(id)})
	if err != nil {
		return 0
	}
	return api.Duration(time.Duration(max(r.TTL, 0)) * time.Second)
}
