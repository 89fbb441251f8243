package etcd

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/internal/trouble"
)

// tryTimeout bounds one attempt. A server responds within milliseconds unless there is an election
// or it is partitioned, in which case another server may respond.
const tryTimeout = 2 * time.Second

// writesMax bounds the writes in flight. If a burst queued in etcd for longer than tryTimeout, all
// of it would be sent again and again, and keep etcd from ever catching up.
const writesMax = 128

// errGone means that a session has ended, in etcd or locally, so a retry is pointless.
var errGone = errors.New("the session has ended")

// errAbandoned means that a change is no longer needed.
var errAbandoned = errors.New("the waiter has left")

// A change is a transaction for a session.
type change struct {
	work       trouble.Work
	conditions []clientv3.Cmp
	do         []clientv3.Op // must be idempotent
	otherwise  []clientv3.Op
	// waiter, if set, is the key for whose sake the change is made. It is not retried once that key
	// has been abandoned.
	waiter *queueKey
	// unanswered, if not nil, is set when an attempt fails that might have taken effect.
	unanswered *bool
}

// write runs a transaction, retrying until a server responds or the session has ended. The
// transaction may run more than once, but no put can take effect after write returns. If the error
// is a refusal, none has taken effect. A late delete is harmless: see opDelete.
func (b *Backend) write(s *session, c change) (*clientv3.TxnResponse, error) {
	uncertain := false // a put might have taken effect
	for n := 0; ; n++ {
		leave := b.admit(&c)
		b.mu.Lock()
		seen, over := s.seen, s.over
		abandoned := c.waiter != nil && c.waiter.ended > 0
		b.mu.Unlock()
		if over {
			leave()
			return nil, errGone
		}
		if abandoned {
			leave()
			return nil, errAbandoned
		}
		key := b.recordOf(s.id)
		ctx, cancel := context.WithTimeout(b.ctx, tryTimeout)
		t := b.client.Txn(ctx).If(append(slices.Clip(c.conditions),
			clientv3.Compare(clientv3.ModRevision(key), "=", seen))...)
		r, err := t.Then(c.do...).Else(append(slices.Clip(c.otherwise), clientv3.OpGet(key))...).Commit()
		cancel()
		leave()
		b.note(c.work, err)
		if c.unanswered != nil && err != nil && !refused(err) {
			*c.unanswered = true
		}
		switch {
		case errors.Is(err, rpctypes.ErrLeaseNotFound):
			return nil, errGone
		case err != nil && refused(err) && !uncertain:
			return nil, err
		case err != nil:
			if !wait.For(b.ctx, nil, backend.PauseAfter(err, n)) {
				return nil, backend.ErrClosed
			}
			uncertain = slices.ContainsFunc(c.do, clientv3.Op.IsPut)
			if !uncertain || refused(err) || isFull(err) { // no put is in flight
				continue
			}
			err = b.supersede(s, c.work, seen)
		case r.Succeeded:
			return r, nil
		default:
			found := r.Responses[len(c.otherwise)].GetResponseRange().Kvs
			if len(found) > 0 && found[0].ModRevision == seen {
				return r, nil
			}
			err = b.checkRecord(s, found)
		}
		if err != nil {
			return nil, err
		}
	}
}

// admit waits until an attempt may start; the caller must call leave after it. A read never waits,
// because renewals need them. Close ends the attempts in flight, and so this wait too.
func (b *Backend) admit(c *change) (leave func()) {
	if !slices.ContainsFunc(c.do, func(op clientv3.Op) bool { return !op.IsGet() }) {
		return func() {}
	}
	b.writing <- struct{}{}
	return func() { <-b.writing }
}

// checkRecord checks that the session's record exists, and notes its revision.
func (b *Backend) checkRecord(s *session, found []*mvccpb.KeyValue) error {
	if len(found) == 0 {
		return errGone
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	s.seen = max(s.seen, found[0].ModRevision)
	return nil
}

// supersede rewrites a session's record, so that transactions sent earlier can no longer take
// effect.
func (b *Backend) supersede(s *session, w trouble.Work, seen int64) error {
	key := b.recordOf(s.id)
	var r *clientv3.TxnResponse
	done := b.untilSuccess(s.ctx, w, func(ctx context.Context) (err error) {
		same := clientv3.Compare(clientv3.ModRevision(key), "=", seen)
		r, err = b.client.Txn(ctx).If(same).Then(clientv3.OpPut(key, "", clientv3.WithIgnoreValue(),
			clientv3.WithIgnoreLease()), clientv3.OpGet(key)).
			Else(clientv3.OpGet(key)).Commit()
		return err
	})
	if !done {
		return errGone
	}
	return b.checkRecord(s, r.Responses[len(r.Responses)-1].GetResponseRange().Kvs)
}

// try retries ask until a server responds or the error is permanent.
func try[T any](b *Backend, w trouble.Work, ask func(context.Context) (T, error)) (response T, err error) {
	for n := 0; ; n++ {
		err = b.attempt(b.ctx, w, func(ctx context.Context) (err error) {
			response, err = ask(ctx)
			return err
		})
		if err == nil || refused(err) {
			return response, err
		}
		if !wait.For(b.ctx, nil, backend.PauseAfter(err, n)) {
			return response, backend.ErrClosed
		}
	}
}

// untilSuccess retries ask even if it is refused, since an operator can restore a password or a
// permission. It returns false if ctx ends first.
func (b *Backend) untilSuccess(ctx context.Context, w trouble.Work, ask func(context.Context) error) bool {
	for n := 0; b.attempt(ctx, w, ask) != nil; n++ {
		if !wait.For(ctx, nil, backend.PauseAfter(nil, n)) {
			return false
		}
	}
	return true
}

// attempt calls ask once, with a timeout, and notes the outcome.
func (b *Backend) attempt(ctx context.Context, w trouble.Work, ask func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, tryTimeout)
	defer cancel()
	err := ask(ctx)
	b.note(w, err)
	return err
}
