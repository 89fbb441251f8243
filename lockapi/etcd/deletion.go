package etcd

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/internal/trouble"
)

// A watchedKey is the identity of a key. Sessions reuse their keys, as does etcd's Mutex, so the
// same key with another create revision is another key.
type watchedKey struct {
	key     string
	created int64
}

// awaitDeletion returns true once a key is deleted, or false when ctx ends.
//
// A failed watch says nothing about the key, so a read follows, after a pause. That also skips
// compacted history, and replaces a refused auth token, which etcd 3.4 reports to a watch as a
// missing permission.
func (b *Backend) awaitDeletion(ctx context.Context, w trouble.Work, k watchedKey) bool {
	for n := 0; ; n++ {
		began := time.Now()
		if b.watchKey(ctx, w, k) {
			b.note(w, nil)
			return true
		}
		if time.Since(began) > tryTimeout { // the watch has worked until now
			n = 0
		}
		if !wait.For(ctx, nil, backend.PauseAfter(nil, n)) {
			return false
		}
		if b.isDeleted(ctx, w, k) {
			return true
		}
	}
}

// isDeleted reports whether a quorum read misses a key. It also returns false if ctx ends first.
func (b *Backend) isDeleted(ctx context.Context, w trouble.Work, k watchedKey) bool {
	var r *clientv3.GetResponse
	read := b.untilSuccess(ctx, w, func(ctx context.Context) (err error) {
		r, err = b.client.Get(ctx, k.key, clientv3.WithKeysOnly())
		return err
	})
	return read && (len(r.Kvs) == 0 || r.Kvs[0].CreateRevision != k.created)
}

// watchKey returns true once a key is deleted, or false when the watch fails or ctx ends.
//
// etcd 3.4 to 3.7 serve a watch that starts in the past only every 100 ms, until it has caught up.
// That would cap the handoffs of short holds. So the watch starts now, and a read covers the past.
func (b *Backend) watchKey(ctx context.Context, w trouble.Work, k watchedKey) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	shared := b.watcher.Load()
	for r := range (*shared).Watch(ctx, k.key, clientv3.WithCreatedNotify(), clientv3.WithFilterPut()) {
		// A server that lags can still report the deletion of an earlier key with this name.
		if n := len(r.Events); n > 0 && r.Events[n-1].Kv.ModRevision > k.created {
			return true
		}
		if r.Created && r.Err() == nil && b.isDeleted(ctx, w, k) {
			return true
		}
		if errors.Is(r.Err(), rpctypes.ErrCompacted) {
			return false
		}
		if r.Err() != nil {
			break
		}
	}
	if ctx.Err() == nil {
		// A watcher's stream keeps its first auth token, and would refuse every further watch. It
		// still serves its earlier ones, and closes with the last.
		b.watcher.CompareAndSwap(shared, new(b.newWatcher()))
	}
	return false
}
