package etcd

import (
	"cmp"
	"context"
	"errors"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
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
		switch s := p.session; {
		case s.end != nil:
			s.left = append(s.left, p)
		case s.over: // another process owns it
			delete(b.keys, p.key)
		default:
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
// revoked first. A client that lost its session relies on its locks until the event, so the event
// comes first. b.mu is held.
func (b *Backend) retire(o *api.Outcome) bool {
	s := b.sessions[o.Key.Session]
	if s == nil {
		return false
	}
	delete(b.sessions, s.id)
	delete(b.opened, s.nonce)
	if s.over {
		return false
	}
	end := *o
	s.over, s.end = true, &end
	if s.lost {
		b.machine.Go(func() {
			b.readers.Await(s.id)
			b.mu.Lock()
			defer b.mu.Unlock()
			b.ending = append(b.ending, s)
			b.flush()
		})
		return false
	}
	b.ending = append(b.ending, s)
	return true
}

// revoke revokes a session's lease, and with it all its keys, unless another process has resumed
// the session.
func (b *Backend) revoke(s *session) {
	_, err := try(b, func(ctx context.Context) (any, error) {
		err := b.deleteRecord(ctx, s)
		if err == nil {
			_, err = b.leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: int64(s.id)})
		}
		return nil, err
	})
	if errors.Is(err, errFenced) {
		b.check(s, err)
	}
}

// deleteRecord deletes a session's record, so that it can no longer be resumed.
func (b *Backend) deleteRecord(ctx context.Context, s *session) error {
	key := b.recordOf(s.id)
	for {
		b.mu.Lock()
		seen := s.seen
		b.mu.Unlock()
		r, err := b.client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=",
			seen)).Then(clientv3.OpDelete(key)).Else(clientv3.OpGet(key)).Commit()
		if err != nil || r.Succeeded {
			return err
		}
		if err := b.checkRecord(s, r.Responses[0].GetResponseRange().Kvs); errors.Is(err, errGone) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// lose ends a session whose client can no longer rely on its keys. b.mu is held.
func (b *Backend) lose(s *session) {
	if c, open := b.machine.State.CloseCommand(s.id); open && !s.over {
		s.lost = true
		b.apply(nil, c)
		b.flush()
	}
}

// fence ends the local grants and waits of a session that another process has resumed. The state
// machine reports that to its client. b.mu is held.
func (b *Backend) fence(s *session) {
	b.fenced[s.id] = true
	b.yield(s)
	c, open := b.machine.State.CloseCommand(s.id)
	if !open || s.over {
		return
	}
	s.over = true
	c.Incarnation = b.apply(nil, api.Command{
		Op: api.OpResume, Session: s.id, Secret: s.secret, Nonce: backend.NewNonce(),
	}).Incarnation
	c.Op = api.OpAbandon
	for of := range b.acquires {
		if of.session == s.id {
			c.Target = of.seq
			b.apply(nil, c)
			c.Seq++
		}
	}
	b.flush()
	b.readers.EndBefore(s.id, c.Incarnation)
}

// yield ends the local sessions that have overtaken s, or would: another process now owns s, and
// its keys are still queued in etcd. Their clients retry with new sessions. Sessions are ended from
// the back of the queue, so that none gets the name from its predecessor. b.mu is held.
func (b *Backend) yield(s *session) {
	theirs := make(map[string][]*queueKey)
	for _, p := range b.keys {
		if p.session == s && p.created > 0 {
			theirs[p.name] = append(theirs[p.name], p)
		}
	}
	var wrong []*queueKey
	for _, p := range b.keys {
		if p.session != s && p.ended == 0 && slices.ContainsFunc(theirs[p.name], p.passes) {
			wrong = append(wrong, p)
		}
	}
	slices.SortFunc(wrong, func(p, q *queueKey) int { return cmp.Compare(q.created, p.created) })
	for _, p := range wrong {
		b.lose(p.session)
	}
}

// check ends a session locally if the error from write requires it.
func (b *Backend) check(s *session, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case errors.Is(err, errFenced):
		b.fence(s)
	case errors.Is(err, errGone), errors.Is(err, rpctypes.ErrLeaseNotFound):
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
