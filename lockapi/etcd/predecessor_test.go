package etcd

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// A succession is a release and the next acquire of x in one process, while deletes are delayed.
type succession struct {
	store   *store
	deleted chan struct{} // close it to let the deletes arrive
	next    chan *lockapi.Grant
}

// succeed starts a succession, whose acquire comes first if queued is set. It needs a bubble.
// owner, unless empty, is that of both holds.
func succeed(t *testing.T, spec lockapi.LockSpec, queued bool, owner string) succession {
	s, ctx := succession{newStore(), make(chan struct{}), make(chan *lockapi.Grant, 1)}, storetest.Context(t)
	s.store.lost = func(r *transaction) bool {
		if r.then[0].IsTxn() {
			<-s.deleted
		}
		return false
	}
	lock := s.store.client(t).All(spec)
	if owner != "" {
		lock = lock.WithReentrantOwner(owner)
	}
	first := storetest.Hold(t, lock)
	steps := []func(){
		func() { assert.NoError(t, first.Release(ctx)) },
		func() {
			g, err := lock.Acquire(ctx)
			assert.NoError(t, err)
			s.next <- g
		},
	}
	if queued {
		slices.Reverse(steps)
	}
	for _, step := range steps {
		go step()
		synctest.Wait()
	}
	return s
}

//fault:etcd-shows-predecessor
func TestHandoffIsShownBeforeTheDelete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := succeed(t, lockapi.Exclusive("x"), true, "")
		if assert.Len(t, s.next, 1) {
			assertShown(t, s.store, "x", <-s.next)
		}
		close(s.deleted)
		synctest.Wait()
	})
}

//fault:etcd-grant-before-deletion
func TestGrantWaitsForItsPredecessorsKey(t *testing.T) {
	for spec, queued := range map[lockapi.LockSpec]bool{lockapi.Exclusive("x"): false, lockapi.Permits("x", 1, 1): true} {
		synctest.Test(t, func(t *testing.T) {
			s := succeed(t, spec, queued, "")
			assert.Empty(t, s.next, spec)
			close(s.deleted)
			synctest.Wait()
			require.Len(t, s.next, 1)
			assertShown(t, s.store, "x", <-s.next)
		})
	}
}

func TestStuckDeleteDelaysAGrantOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := succeed(t, lockapi.Exclusive("x"), false, "")
		time.Sleep(predecessorWaitMax)
		synctest.Wait()
		assert.Len(t, s.next, 1)
		close(s.deleted)
		synctest.Wait()
	})
}

func TestReaderDoesNotWaitForAReadersKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := succeed(t, lockapi.Shared("x"), false, "")
		assert.Len(t, s.next, 1)
		close(s.deleted)
		synctest.Wait()
	})
}

// Others would take the new key for a re-entry, and show the token of the old one.
func TestReaderWaitsForItsOwnersKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := succeed(t, lockapi.Shared("x"), false, "owner")
		assert.Empty(t, s.next)
		close(s.deleted)
		synctest.Wait()
		require.Len(t, s.next, 1)
		assertShown(t, s.store, "x", <-s.next)
	})
}

// A later release's keys could be of a kind that holds together.
func TestUnparsableKeysAreNoPredecessors(t *testing.T) {
	s, ctx := newStore(), storetest.Context(t)
	for _, key := range []string{"x/7.0", "x/7.1", drawnKey + "78.7.1"} {
		_, err := s.Put(ctx, key, `{"mode":99}`, clientv3.WithLease(7))
		require.NoError(t, err)
	}
	info, err := s.client(t).Inspect(ctx, "x")
	require.NoError(t, err)
	assert.Len(t, info.Holders, 1)
	assert.Len(t, info.Waiters, 1)
}

func TestDeletedKeysAreForgotten(t *testing.T) {
	all, first, second := make(predecessors), &queueKey{name: "x"}, &queueKey{name: "x"}
	all.add(first)
	all.add(second)
	all.remove(second)
	assert.Contains(t, all["x"], first)
	all.remove(first)
	assert.Empty(t, all)
}
