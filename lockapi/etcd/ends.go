package etcd

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// abandon queues keys for deletion by flush. b.mu is held.
func (b *Backend) abandon(places ...*queueKey) {
	for _, p := range places {
		if p.ended > 0 {
			continue
		}
		p.ended = b.machine.State.Applied()
		b.leaving = append(b.leaving, p)
		if p.created > 0 && p.session.end == nil { // or else its revocation might be over
			b.deleting.add(p)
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
			if !b.revoke(s) {
				return
			}
			b.mu.Lock()
			delete(b.revoking, s.id)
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
		b.deleting.remove(p)
		b.tidy(p.name)
	}
	b.flush() // any entry can end what is due
}

// A keyToDelete is a queue key, or its drawn key.
type keyToDelete struct {
	key string
	of  *queueKey
}

// delete deletes queue keys of a session. It retries even a refusal, because the keys block other
// processes for as long as the session is renewed.
func (b *Backend) delete(s *session, places []*queueKey) {
	var written []keyToDelete
	for _, p := range places {
		if p.draws {
			written = append(written, keyToDelete{b.drawnKeyOf(p.name, p.key), p})
		}
		if p.created > 0 { // or else write has left no key, and might have lacked the permission
			written = append(written, keyToDelete{p.key, p})
		}
	}
	err := inBatches(&b.batch, written, func(some []keyToDelete) error {
		for n := 0; ; n++ {
			err := b.deleteBatch(s, some)
			if err == nil || !refused(err) || isTooLarge(err) && len(some) > 1 ||
				!wait.For(b.ctx, nil, backend.PauseAfter(err, n)) {
				return err
			}
		}
	})
	b.check(s, err)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.forget(places)
}

// deleteBatch deletes keys in one transaction, and records which of them were missing. That is
// unknown after an unanswered attempt, which might have deleted them.
func (b *Backend) deleteBatch(s *session, some []keyToDelete) error {
	unanswered := false
	c := change{work: workDelete, unanswered: &unanswered}
	for _, k := range some {
		c.do = append(c.do, k.of.opDelete(k.key))
	}
	r, err := b.write(s, c)
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, k := range some {
		switch p := k.of; {
		case k.key != p.key: // a drawn key says nothing of the hold
		case unanswered, err == nil && r.Responses[i].GetResponseTxn().GetSucceeded():
			p.deletion = api.StatusOK
		case err == nil && p.deletion != api.StatusOK:
			p.deletion = api.StatusNotHeld
		}
	}
	return err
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
	b.revoking[s.id] = s
	b.ending = append(b.ending, s)
	return true
}

// revoke revokes a session's lease, and with it all its keys. It returns false if b is closed
// before etcd has confirmed that.
func (b *Backend) revoke(s *session) bool {
	defer s.cancel()
	return b.untilSuccess(b.ctx, workRevoke, func(ctx context.Context) error {
		_, err := b.leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: int64(s.id)})
		if errors.Is(rpctypes.Error(err), rpctypes.ErrLeaseNotFound) {
			return nil
		}
		return err
	})
}

// confirmEnd holds back a response that tells of an end until etcd has confirmed it. If a renewal
// that overlaps a close got "session gone" earlier, its client would exit before the revocation.
func (b *Backend) confirmEnd(c *api.Command, r *api.Result) error {
	if r.Status != api.StatusSessionGone && c.Op != api.OpRelease && c.Op != api.OpClose {
		return nil
	}
	b.mu.Lock()
	ending := b.revoking[c.Session]
	if s := b.sessions[c.Session]; s != nil && s.over { // lost, so its keys remain until it expires
		*r = api.Result{Status: api.StatusSessionGone}
	}
	b.mu.Unlock()
	if ending != nil {
		<-ending.ctx.Done()
	}
	if b.ctx.Err() != nil {
		return backend.ErrClosed
	}
	return nil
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
func (b *Backend) watchSession(s *session, created int64) {
	if b.awaitDeletion(s.ctx, workWatch, watchedKey{key: b.recordOf(s.id), created: created}) {
		b.check(s, errGone)
	}
}
