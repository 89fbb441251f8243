package etcd

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// tryTimeout bounds one attempt. A server responds within milliseconds unless there is an election
// or it is partitioned, in which case another server may respond.
const tryTimeout = 2 * time.Second

// errGone means that a session has ended, in etcd or locally, so a retry is pointless.
var errGone = errors.New("the session has ended")

// A change is a transaction for a session.
type change struct {
	conditions []clientv3.Cmp
	do         []clientv3.Op // must be idempotent
	otherwise  []clientv3.Op
}

// write runs a transaction, retrying until a server responds or the session has
// ended. The transaction may run more than once, but no attempt can take effect after write
// returns.
func (b *Backend) write(s *session, c change) (*clientv3.TxnResponse, error) {
	for n := 0; ; n++ {
		b.mu.Lock()
		seen, over := s.seen, s.over
		b.mu.Unlock()
		if over {
			return nil, errGone
		}
		key := b.recordOf(s.id)
		ctx, cancel := context.WithTimeout(b.ctx, tryTimeout)
		t := b.client.Txn(ctx).If(append(slices.Clip(c.conditions),
			clientv3.Compare(clientv3.ModRevision(key), "=", seen))...)
		r, err := t.Then(c.do...).Else(append(slices.Clip(c.otherwise), clientv3.OpGet(key))...).Commit()
		cancel()
		if err == nil {
			b.lastErr.Store(nil)
		}
		switch {
		case err != nil:
			if err := b.retry(err, n); err != nil {
				return nil, err
			}
			err = b.supersede(s, seen) // the attempt may still be in flight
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
func (b *Backend) supersede(s *session, seen int64) error {
	key := b.recordOf(s.id)
	r, err := try(b, func(ctx context.Context) (*clientv3.TxnResponse, error) {
		same := clientv3.Compare(clientv3.ModRevision(key), "=", seen)
		return b.client.Txn(ctx).If(same).Then(clientv3.OpPut(key, "", clientv3.WithIgnoreValue(),
			clientv3.WithIgnoreLease()), clientv3.OpGet(key)).
			Else(clientv3.OpGet(key)).Commit()
	})
	if err != nil {
		return err
	}
	return b.checkRecord(s, r.Responses[len(r.Responses)-1].GetResponseRange().Kvs)
}

// try retries ask until a server responds or the error is permanent.
func try[T any](b *Backend, ask func(context.Context) (T, error)) (T, error) {
	for n := 0; ; n++ {
		ctx, cancel := context.WithTimeout(b.ctx, tryTimeout)
		response, err := ask(ctx)
		cancel()
		if err == nil {
			return response, nil
		}
		if err := b.retry(err, n); err != nil {
			return response, err
		}
	}
}

// retry backs off after the nth attempt has failed. It returns an error if there must be no further
// attempt.
func (b *Backend) retry(err error, n int) error {
	if b.ctx.Err() != nil {
		return backend.ErrClosed
	}
	if errors.Is(err, errGone) || refused(err) {
		return err
	}
	b.lastErr.Store(&err)
	if !wait.For(b.ctx, nil, backend.PauseAfter(err, n)) {
		return backend.ErrClosed
	}
	return nil
}
