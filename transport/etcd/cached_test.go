package etcd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// Both kinds of try fail only while a cached lock is in use.
func TestTryCachedLock(t *testing.T) {
	t.Parallel()
	node, ctx := startNodes(t, 1)[0], contextOf(t)
	client := dial(t, node)
	s := session(t, client, 60)
	for kind, try := range map[string]func(name string) bool{
		"queue": func(name string) bool {
			err := concurrency.NewMutex(s, name).TryLock(ctx)
			if err != nil {
				require.ErrorIs(t, err, concurrency.ErrLocked)
			}
			return err == nil
		},
		"single": func(name string) bool {
			r, err := client.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(name), "=", 0)).
				Then(clientv3.OpPut(name, "", clientv3.WithLease(s.Lease()))).Commit()
			require.NoError(t, err)
			return r.Succeeded
		},
	} {
		caching := native(t, node)
		unused, err := caching.Mutex(kind + "-unused").WithCache(time.Hour).Acquire(ctx)
		require.NoError(t, err)
		require.NoError(t, unused.Release(ctx))
		if !try(unused.Name) {
			t.Errorf("%s: an unused lock is taken", kind)
		}
		used, err := caching.Mutex(kind + "-used").WithCache(time.Hour).Acquire(ctx)
		require.NoError(t, err)
		if try(used.Name) || !used.Valid() {
			t.Errorf("%s: a lock in use is free", kind)
		}
	}
}
