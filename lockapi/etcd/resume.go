package etcd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// adopt executes an OpResume of another process's session. It writes this process into the record,
// which fences the other one, and loads the session's holds and waits into the state machine.
func (b *Backend) adopt(c *api.Command) (api.Result, error) {
	s := &session{id: c.Session, secret: c.Secret}
	_, err := try(b, func(ctx context.Context) (any, error) { return nil, b.takeRecord(ctx, s) })
	if err == nil {
		s.life, err = try(b, func(ctx context.Context) (time.Duration, error) {
			s.renewed = b.now()
			return b.keepAlive(ctx, s.id)
		})
	}
	switch {
	case errors.Is(err, errSecret):
		return api.Result{Status: api.StatusBadSecret}, nil
	case errors.Is(err, errGone) || err == nil && s.life == 0:
		return api.Result{Status: api.StatusSessionGone}, nil
	case err != nil:
		return api.Result{}, err
	}
	found, err := b.sessionAcquires(s)
	if err != nil {
		return api.Result{}, err
	}
	defer b.reserve(found)()
	if err := b.lockFresh(b.ctx, 0); err != nil {
		return api.Result{}, err
	}
	if err := b.recognize(found); err != nil {
		b.mu.Unlock()
		return api.Result{}, err
	}
	if old, left := b.machine.State.CloseCommand(s.id); left { // this process owned it earlier
		b.apply(nil, old)
	}
	b.machine.State.NextSession(s.id)
	opened := api.Command{
		Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: s.secret, TTL: api.Duration(s.ttl), Label: s.label,
	}
	if r := b.apply(nil, opened); r.Status != api.StatusOK {
		b.mu.Unlock()
		return r, nil
	}
	delete(b.fenced, s.id)
	b.keep(s, opened.Nonce)
	b.mu.Unlock()
	for _, a := range found {
		if _, err := b.settle(a, newTurn()); err != nil { // its names are reserved
			return api.Result{}, err
		}
	}
	if err := b.lockFresh(b.ctx, s.id); err != nil {
		return api.Result{}, err
	}
	defer b.mu.Unlock()
	return b.apply(nil, *c), nil
}

// takeRecord makes this process the session's owner and reads the session's settings from its
// record.
func (b *Backend) takeRecord(ctx context.Context, s *session) error {
	key := b.recordOf(s.id)
	found, err := b.client.Get(ctx, key)
	if err != nil {
		return err
	}
	if len(found.Kvs) == 0 {
		return errGone
	}
	var r record
	if err := json.Unmarshal(found.Kvs[0].Value, &r); err != nil {
		return err
	}
	if r.Secret != s.secret {
		return errSecret
	}
	s.label = r.Label
	s.ttl = time.Duration(r.TTL)
	r.Process = b.process
	same := clientv3.Compare(clientv3.ModRevision(key), "=", found.Kvs[0].ModRevision)
	written, err := b.client.Txn(ctx).If(same).Then(clientv3.OpPut(key, encodeValue(r),
		clientv3.WithIgnoreLease())).Commit()
	if err == nil && !written.Succeeded {
		err = errors.New("session record modified concurrently")
	}
	if err == nil {
		s.seen = written.Header.Revision
	}
	return err
}

// sessionAcquires reads a session's holds and waits, in queue order. Reentries are lost: only the
// previous process knew about them.
func (b *Backend) sessionAcquires(s *session) ([]*acquire, error) {
	lease, err := try(b, func(ctx context.Context) (*pb.LeaseTimeToLiveResponse, error) {
		return b.leases.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: int64(s.id), Keys: true})
	})
	if err != nil {
		return nil, err
	}
	all := make(map[int64]*acquire) // by create revision
	for some := range slices.Chunk(lease.Keys, opsMax) {
		var c change
		for _, key := range some {
			c.do = append(c.do, clientv3.OpGet(string(key)))
		}
		r, err := b.write(s, c)
		if err != nil {
			return nil, err
		}
		for _, one := range r.Responses {
			for _, kv := range one.GetResponseRange().Kvs {
				b.collect(all, s, kv)
			}
		}
	}
	var found []*acquire
	for _, a := range all {
		slices.SortFunc(a.keys, func(p, q *queueKey) int { return cmp.Compare(p.content.Number, q.content.Number) })
		for _, p := range a.keys {
			a.command.Specs = append(a.command.Specs, p.content.want(p.name))
		}
		found = append(found, a)
	}
	slices.SortFunc(found, func(a, b *acquire) int { return cmp.Compare(a.keys[0].created, b.keys[0].created) })
	renumber(found)
	return found, nil
}

// renumber makes the acquires' sequence numbers increase, because the state machine rejects one
// below the mark. Concurrent acquires create their keys in any order.
func renumber(found []*acquire) {
	var seq api.Seq
	for _, a := range found {
		seq = max(seq+1, a.command.Seq)
		a.command.Seq, a.command.Mark = seq, seq
		for _, p := range a.keys {
			p.content.Seq = seq
		}
	}
}

// collect adds a queue key to the acquire that created it.
func (b *Backend) collect(all map[int64]*acquire, s *session, kv *mvccpb.KeyValue) {
	name, queued := b.lockOf(string(kv.Key))
	content, ours := contentOf(kv)
	if !queued || !ours {
		return // the record
	}
	a := all[kv.CreateRevision]
	if a == nil {
		a = &acquire{session: s, command: api.Command{
			Op: api.OpAcquire, Session: s.id, Incarnation: 1, Seq: content.Seq, Owner: content.Owner,
			Wait: api.Forever, MaxHold: content.MaxHold,
		}}
		all[kv.CreateRevision] = a
	}
	content.Process = b.process
	a.keys = append(a.keys, &queueKey{
		name: name, key: string(kv.Key), session: s, content: content, created: kv.CreateRevision,
	})
}

// recognize marks keys as local, although the state machine may know them as another process's.
// b.mu is held.
func (b *Backend) recognize(found []*acquire) error {
	known := func(p *queueKey) int {
		if n := b.names[p.name]; n != nil {
			return slices.IndexFunc(n.others, func(s *remoteWaiter) bool { return s.key == p.key })
		}
		return -1
	}
	for _, a := range found {
		for _, p := range a.keys {
			if known(p) >= 0 && len(b.names[p.name].waits) > 0 { // they would overtake the session
				return fmt.Errorf("%w: this process waits for %q behind the session that it resumes; resume it first",
					backend.ErrUnavailable, p.name)
			}
		}
	}
	for _, a := range found {
		for _, p := range a.keys {
			b.keys[p.key] = p
			if at := known(p); at >= 0 {
				n := b.names[p.name]
				for _, s := range n.others[at:] { // later keys would overtake p; compare adds them again
					b.applyOwn(api.Command{Op: api.OpAbandon, Target: s.seq})
				}
				n.others = n.others[:at]
			}
		}
	}
	return nil
}

// reserve awaits one turn for all the acquires' names. Between recognize and settle the state
// machine knows nothing of their keys, and would grant the names to other local clients.
func (b *Backend) reserve(found []*acquire) (pass func()) {
	specs := make(map[string]api.LockSpec)
	for _, a := range found {
		for _, w := range a.command.Specs {
			specs[w.Name] = w
		}
	}
	b.mu.Lock()
	t := b.enqueue(slices.Collect(maps.Values(specs)))
	b.mu.Unlock()
	t.await()
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.pass(t)
		b.flush()
	}
}
