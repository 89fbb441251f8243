package etcd

import (
	"context"
	"errors"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
)

// opsMax is etcd's default limit of operations per transaction.
const opsMax = 128

// abandon queues keys for deletion by flush. b.mu is held.
func (b *Backend) abandon(places ...*queueKey) {
	for _, p := range places {
		if p.ended == 0 {
			p.ended = b.machine.State.Applied()
			b.leaving = append(b.leaving, p)
		}
	}
}

// flush deletes from etcd what has ended locally. It returns a channel that is closed when etcd has
// responded, or nil if there was nothing to delete. b.mu is held.
func (b *Backend) flush() <-chan struct{} {
	if len(b.leaving)+len(b.ending) == 0 || b.ctx.Err() != nil {
		return nil
	}
	done := make(chan struct{})
	places, sessions := make(map[*session][]*queueKey), b.ending
	for _, p := range b.leaving {
		if s := p.session; s.end != nil {
			s.left = append(s.left, p)
		} else {
			places[s] = append(places[s], p)
		}
	}
	b.leaving, b.ending = nil, nil
	confirm := b.withdrawn.Send(&b.readers)
	b.machine.Go(func() {
		defer close(done)
		for s, some := range places {
			b.delete(s, some)
		}
		b.mu.Lock()
		confirm()
		b.mu.Unlock()
		for _, s := range sessions {
			b.revoke(s)
			b.mu.Lock()
			b.forget(s.left)
			b.publish(s.end)
			b.mu.Unlock()
		}
	})
	return done
}

// forget records that keys no longer exist in etcd. b.mu is held.
func (b *Backend) forget(places []*queueKey) {
	for _, p := range places {
		delete(b.keys, p.key)
		b.tidy(p.name)
	}
	b.flush() // any entry can end what is due
}

// delete deletes queue keys of a session.
func (b *Backend) delete(s *session, places []*queueKey) {
	for some := range slices.Chunk(places, opsMax) {
		var c change
		for _, p := range some {
			c.do = append(c.do, clientv3.OpDelete(p.key))
		}
		_, err := b.write(s, c)
		b.check(s, err)
		b.mu.Lock()
		b.forget(some)
		b.mu.Unlock()
	}
}

// await waits for the result of flush.
func (b *Backend) await(done <-chan struct{}) {
	if done != nil {
		select {
		case <-done:
		case <-b.ctx.Done():
		}
	}
}

// retire records that a session has ended in the state machine, and reports whether flush will
// deliver the event. A client that closed its session may exit on the event, so the lease is
// revoked first. b.mu is held.
func (b *Backend) retire(o *api.Outcome) bool {
	s := b.sessions[o.Key.Session]
	if s == nil {
		return false
	}
	delete(b.sessions, s.id)
	delete(b.opened, s.nonce)
	end := *o
	s.over, s.end = true, &end
	b.ending = append(b.ending, s)
	return true
}

// revoke revokes a session's lease, and with it all its keys. If that fails, the lease expires.
func (b *Backend) revoke(s *session) {
	_, _ = try(b, func(ctx context.Context) (*pb.LeaseRevokeResponse, error) {
		return b.leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: int64(s.id)})
	})
}

// lose tells a client that it can no longer rely on its session, and withdraws its waiters. Its
// holders might be in the middle of a step, so the session keeps its locks until the state machine
// expires it, which is after the local lease has ended. b.mu is held.
func (b *Backend) lose(s *session) {
	if s.over {
		return
	}
	b.publish(&api.Outcome{
		Kind: api.OutcomeEnded, Key: api.Key{Session: s.id}, Result: api.Result{Status: api.StatusSessionGone},
	})
	for _, a := range b.waits {
		if last, open := b.machine.State.CloseCommand(s.id); open && a.session == s {
			b.apply(nil, api.Command{
				Op: api.OpAbandon, Session: s.id, Seq: last.Seq, Mark: last.Seq, Target: a.command.Seq,
			})
		}
	}
	s.over = true
	b.flush()
}

// check ends a session locally if the error from write requires it.
func (b *Backend) check(s *session, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if errors.Is(err, errGone) || errors.Is(err, rpctypes.ErrLeaseNotFound) {
		b.lose(s)
	}
}

// watchSession watches a session's record, so that its client learns of a deletion immediately,
// even while waiting.
func (b *Backend) watchSession(s *session) {
	for over := false; !over; {
		r, err := try(b, func(ctx context.Context) (*clientv3.GetResponse,
			error) {
			return b.client.Get(ctx, b.recordOf(s.id))
		})
		if err != nil {
			return
		}
		b.check(s, b.checkRecord(s, r.Kvs)) // events since the last watch may have been compacted
		over = b.watchRecord(s, r.Header.Revision+1)
	}
}

// watchRecord returns true when the session ends, or false when the watch does.
func (b *Backend) watchRecord(s *session, from int64) bool {
	ctx, cancel := context.WithCancel(b.ctx)
	defer cancel()
	events := b.client.Watch(ctx, b.recordOf(s.id), clientv3.WithRev(from))
	for {
		b.mu.Lock()
		over := s.over
		b.mu.Unlock()
		if over {
			return true
		}
		r, open := <-events
		if !open {
			return false
		}
		for _, e := range r.Events {
			var record []*mvccpb.KeyValue
			if e.Type != clientv3.EventTypeDelete {
				record = append(record, e.Kv)
			}
			b.check(s, b.checkRecord(s, record))
		}
	}
}
