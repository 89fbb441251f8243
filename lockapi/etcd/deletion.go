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

// A watchedKey is a key that is known to have existed from revision created to revision seen.
type watchedKey struct {
	key           string
	created, seen int64
}

// awaitDeletion returns true once a key is deleted, or false when ctx ends.
//
// A failed watch says nothing about the key, so a read follows, after a pause. That also skips
// compacted history, and replaces a refused auth token, which etcd 3.4 reports to a watch as a
// missing permission.
func (b *Backend) awaitDeletion(ctx context.Context, w trouble.Work, k watchedKey) bool {
	for n := 0; ; n++ {
		began := time.Now()
		if b.watchKey(ctx, k) {
			b.note(w, nil)
			return true
		}
		if time.Since(began) > tryTimeout { // the watch has worked until now
			n = 0
		}
		if !wait.For(ctx, nil, backend.PauseAfter(nil, n)) {
			return false
		}
		var r *clientv3.GetResponse
		if !b.untilSuccess(ctx, w, func(ctx context.Context) (err error) {
			r, err = b.client.Get(ctx, k.key, clientv3.WithKeysOnly())
			return err
		}) {
			return false
		}
		if len(r.Kvs) == 0 || r.Kvs[0].CreateRevision != k.created {
			return true
		}
		k.seen = r.Header.Revision
	}
}

// watchKey returns true once a key is deleted, or false when the watch fails or ctx ends.
func (b *Backend) watchKey(ctx context.Context, k watchedKey) bool {
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer cancel()
	shared := b.watcher.Load()
	for r := range (*shared).Watch(ctx, k.key, clientv3.WithRev(k.seen+1), clientv3.WithFilterPut()) {
		if len(r.Events) > 0 {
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
