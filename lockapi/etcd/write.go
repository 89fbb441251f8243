package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// tryTimeout is for one attempt. A server answers in milliseconds, unless there is an election, or it is cut off: then
// another one may answer.
const tryTimeout = 2 * time.Second

// An outcast is an error that no other attempt would change: this process cannot use the session.
type outcast string

const (
	errGone   outcast = "the session has ended" // in etcd or here
	errFenced outcast = "another process has resumed the session"
	errSecret outcast = "wrong secret"
)

func (o outcast) Error() string { return string(o) }

// A change is a transaction for a session.
type change struct {
	conditions []clientv3.Cmp
	do         []clientv3.Op // may be repeated
	otherwise  []clientv3.Op
}

// write runs a transaction as soon as a server answers, unless the session is not this process's any more. It may run more than
// once; but none of its attempts can take effect after write has returned.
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
		t := b.client.Txn(ctx).If(append(c.conditions[:len(c.conditions):len(c.conditions)], clientv3.Compare(clientv3.ModRevision(key), "=", seen))...)
		r, err := t.Then(c.do...).Else(append(c.otherwise[:len(c.otherwise):len(c.otherwise)], clientv3.OpGet(key))...).Commit()
		cancel()
		if err == nil {
			b.trouble.Store(nil)
		}
		switch {
		case err != nil:
			if err := b.retry(err, n); err != nil {
				return nil, err
			}
			err = b.supersede(s, seen) // the attempt may still be under way
		case r.Succeeded:
			return r, nil
		default:
			found := r.Responses[len(c.otherwise)].GetResponseRange().Kvs
			if len(found) > 0 && found[0].ModRevision == seen {
				return r, nil
			}
			err = b.look(s, found)
		}
		if err != nil {
			return nil, err
		}
	}
}

// look notes the present record of a session, of which there is one unless found is empty.
func (b *Backend) look(s *session, found []*mvccpb.KeyValue) error {
	if len(found) == 0 {
		return errGone
	}
	var r record
	if err := json.Unmarshal(found[0].Value, &r); err != nil {
		return err
	}
	if r.Process != b.process {
		return errFenced
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	s.seen = max(s.seen, found[0].ModRevision)
	return nil
}

// supersede writes the record of a session again, so that transactions which were sent before have no effect any more.
func (b *Backend) supersede(s *session, seen int64) error {
	key := b.recordOf(s.id)
	r, err := try(b, func(ctx context.Context) (*clientv3.TxnResponse, error) {
		same := clientv3.Compare(clientv3.ModRevision(key), "=", seen)
		return b.client.Txn(ctx).If(same).Then(clientv3.OpPut(key, "", clientv3.WithIgnoreValue(), clientv3.WithIgnoreLease()), clientv3.OpGet(key)).
			Else(clientv3.OpGet(key)).Commit()
	})
	if err != nil {
		return err
	}
	return b.look(s, r.Responses[len(r.Responses)-1].GetResponseRange().Kvs)
}

// try asks until a server answers, or there must not be another attempt.
func try[T any](b *Backend, ask func(context.Context) (T, error)) (T, error) {
	for n := 0; ; n++ {
		ctx, cancel := context.WithTimeout(b.ctx, tryTimeout)
		answer, err := ask(ctx)
		cancel()
		if err == nil {
			return answer, nil
		}
		if err := b.retry(err, n); err != nil {
			return answer, err
		}
	}
}

// retry waits before the next attempt after the n-th has failed. It returns an error if there must not be one.
func (b *Backend) retry(err error, n int) error {
	if b.ctx.Err() != nil {
		return backend.ErrClosed
	}
	if _, useless := errors.AsType[outcast](err); useless || refused(err) {
		return err
	}
	b.trouble.Store(&err)
	if !wait.For(b.ctx, nil, backend.PauseAfter(err, n)) {
		return backend.ErrClosed
	}
	return nil
}
