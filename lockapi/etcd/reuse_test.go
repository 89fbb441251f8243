package etcd

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// etcd's index keeps every key that has ever existed until a compaction, and a read of the queue
// visits them all.
func TestBusyLockLeavesFewKeys(t *testing.T) {
	s := newStore()
	c := s.client(t)
	held := storetest.Hold(t, c.Mutex("x"))
	for range 20 {
		waiting := storetest.Queue(t, c.Mutex("x"))
		require.NoError(t, held.Release(t.Context()))
		held = storetest.Granted(t, waiting)
	}
	require.Len(t, s.written("x/"), 2, "one key for the holder, and one for the waiter")
}

// A release's first attempt arrives after the next hold has reused its key.
//
//fault:etcd-late-delete
func TestLateDelete(t *testing.T) {
	s := newStore()
	lock := s.client(t).Mutex("x")
	first := storetest.Hold(t, lock)
	var late atomic.Pointer[transaction]
	s.mu.Lock()
	s.lost = func(t *transaction) bool { return !t.then[0].IsGet() && late.CompareAndSwap(nil, t) }
	s.mu.Unlock()
	require.NoError(t, first.Release(t.Context()))
	storetest.Hold(t, lock)
	require.Len(t, s.written("x/"), 1)

	late.Load().ctx = t.Context() // still in flight, although abandoned
	_, err := late.Load().Commit()
	require.NoError(t, err)
	_, err = s.client(t).Mutex("x").TryAcquire(t.Context())
	require.ErrorIs(t, err, lockapi.ErrNotAcquired)
}

// etcd's own Mutex uses one key for all attempts of a session. Its second attempt is no reentry of
// the first, so it must stay behind the local waiter that has arrived between them.
//
//fault:etcd-key-without-revision
func TestNeighborReusesItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const neighbor = "x/7"
		s := newStore()
		lock := s.client(t).Mutex("x")
		enter := func() {
			_, err := s.Put(t.Context(), neighbor, "")
			require.NoError(t, err)
		}
		held := storetest.Hold(t, lock)
		first := storetest.Queue(t, lock)
		enter()
		second := storetest.Queue(t, lock)
		s.deleteRange(neighbor, "")
		enter()
		third := storetest.Queue(t, lock)

		released := make(chan struct{})
		s.mu.Lock()
		s.lost = func(txn *transaction) bool {
			if txn.then[0].IsPut() { // the handoff that learns of the first attempt's end
				<-released
			}
			return false
		}
		s.mu.Unlock()
		first.Cancel()
		synctest.Wait()
		require.NoError(t, held.Release(t.Context()))
		close(released)
		require.NoError(t, storetest.Granted(t, second).Release(t.Context()))
		synctest.Wait()
		select {
		case <-third.Done():
			t.Fatal("the last waiter has passed the neighbor")
		default:
		}
		s.deleteRange(neighbor, "")
		storetest.Granted(t, third)
	})
}

// A watch starts in the present, and on a server that can lag.
func TestAwaitDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		b := s.open(t)
		create := func() watchedKey {
			r, err := s.Put(t.Context(), "x/7", "")
			require.NoError(t, err)
			return watchedKey{key: "x/7", created: r.Header.Revision}
		}
		earlier := create()
		s.deleteRange(earlier.key, "")
		require.True(t, b.awaitDeletion(t.Context(), workWatch, earlier), "deleted before the watch")
		current := create()
		require.True(t, b.awaitDeletion(t.Context(), workWatch, earlier), "replaced before the watch")

		s.lagging = true
		ctx, cancel := context.WithCancel(t.Context())
		deleted := make(chan bool)
		go func() { deleted <- b.awaitDeletion(ctx, workWatch, current) }()
		synctest.Wait()
		cancel()
		require.False(t, <-deleted, "an earlier key's deletion has counted")
	})
}

// written returns the keys with a prefix that have ever existed.
func (s *store) written(prefix string) map[string]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make(map[string]bool)
	for _, e := range s.events {
		if key := string(e.Kv.Key); e.Type == clientv3.EventTypePut && strings.HasPrefix(key, prefix) {
			all[key] = true
		}
	}
	return all
}
