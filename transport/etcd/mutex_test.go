package etcd

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
)

// etcd and native clients on different nodes increment a counter under one lock.
func TestMutexCounter(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	ctx := contextOf(t)
	const clients, rounds = 4, 15
	var (
		work    sync.WaitGroup
		counter int // guarded by the lock
	)
	for i := range clients {
		m := concurrency.NewMutex(session(t, dial(t, nodes[i%3]), 10), "jobs/counter")
		work.Go(func() {
			for range rounds {
				if err := m.Lock(ctx); err != nil {
					t.Error(err)
					return
				}
				counter++
				assert.NoError(t, m.Unlock(ctx))
			}
		})
		native := native(t, nodes[i%3])
		work.Go(func() {
			for range rounds {
				grant, err := native.Mutex("jobs/counter").Acquire(ctx)
				if err != nil {
					t.Error(err)
					return
				}
				counter++
				assert.NoError(t, grant.Release(ctx))
			}
		})
	}
	work.Wait()
	if want := 2 * clients * rounds; counter != want {
		t.Errorf("%d, not %d", counter, want)
	}
}

func native(t testing.TB, n *testNode) *lockapi.Client {
	t.Helper()
	c, err := lockapi.New(n.Backend(), lockapi.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	return c
}

// etcd and native clients exclude each other.
func TestMutexExcludesOthers(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	ctx := contextOf(t)
	c := native(t, node)
	s := session(t, dial(t, node), 10)
	m := concurrency.NewMutex(s, "n")
	require.NoError(t, m.Lock(ctx))
	_, err := c.Mutex("n").TryAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "acquired what a client of etcd holds")
	waiting := make(chan *lockapi.Grant, 1)
	go func() {
		g, err := c.Mutex("n").Acquire(ctx)
		assert.NoError(t, err)
		waiting <- g
	}()
	require.NoError(t, m.Unlock(ctx))
	grant := <-waiting
	if grant == nil {
		t.FailNow()
	}
	assert.ErrorIs(t, m.TryLock(ctx), concurrency.ErrLocked, "locked what a client of lockd holds")
	locked := make(chan error, 1)
	go func() { locked <- m.Lock(ctx) }()
	assert.NoError(t, grant.Release(ctx))
	assert.NoError(t, <-locked)
	if m.Header().Revision <= int64(grant.Token) {
		t.Errorf("revision %d is not greater than the token %d of the holder before", m.Header().Revision, grant.Token)
	}
}

// A waiter that gives up or exits leaves the queue.
func TestMutexWaitersLeave(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	ctx := contextOf(t)
	holder := session(t, dial(t, nodes[0]), 10)
	m := concurrency.NewMutex(holder, "n")
	require.NoError(t, m.Lock(ctx))
	client := dial(t, nodes[1])
	impatient := concurrency.NewMutex(session(t, client, 10), "n")
	given, cancel := context.WithCancel(ctx)
	gaveUp := make(chan error, 1)
	go func() { gaveUp <- impatient.Lock(given) }()
	next := concurrency.NewMutex(session(t, dial(t, nodes[2]), 10), "n")
	kit.WaitFor(t, "a waiter", func() bool { return waiters(t, nodes[0]) == 1 })
	got := make(chan error, 1)
	go func() { got <- next.Lock(ctx) }()
	kit.WaitFor(t, "two waiters", func() bool { return waiters(t, nodes[0]) == 2 })
	cancel()
	assert.ErrorIs(t, <-gaveUp, context.Canceled)
	kit.WaitFor(t, "one waiter less", func() bool { return waiters(t, nodes[0]) == 1 })
	assert.NoError(t, holder.Close())
	assert.NoError(t, <-got, "after the end of the holder's session")
}

// waiters counts the waiters for the lock "n".
func waiters(t testing.TB, n *testNode) int {
	t.Helper()
	v, err := n.Serving().Inspect(contextOf(t), backend.Query{Name: "n"})
	require.NoError(t, err)
	if len(v.Locks) == 0 {
		return 0
	}
	return len(v.Locks[0].Waiters)
}

// A waiter survives its node stopping, and gets the lock once the vanished holder's lease expires.
func TestMutexThroughFailures(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	nodes := startNodes(t, 3)
	ctx := contextOf(t)
	holder := session(t, dial(t, nodes[0]), 15) // long enough for all waiters to watch
	require.NoError(t, concurrency.NewMutex(holder, "n").Lock(ctx))
	locked := make(chan error, len(nodes))
	for range nodes { // they use the nodes in turn
		s := session(t, dial(t, nodes...), 60)
		go func() {
			m := concurrency.NewMutex(s, "n")
			err := m.Lock(ctx)
			locked <- errors.Join(err, m.Unlock(ctx))
		}()
	}
	kit.WaitFor(t, "waiters who watch", func() bool {
		watches := 0
		for _, n := range nodes {
			watches += n.server.Watches()
		}
		return watches == len(nodes)
	})
	require.NoError(t, nodes[2].stop())
	holder.Orphan() // it no longer renews the lease
	for range nodes {
		assert.NoError(t, <-locked)
	}
}

// Programs such as Vault watch only their session.
func TestForcedReleaseEndsTheSession(t *testing.T) {
	t.Parallel()
	n, ctx := startNodes(t, 1)[0], contextOf(t)
	s := session(t, dial(t, n), 10)
	require.NoError(t, concurrency.NewMutex(s, "seat").Lock(ctx))
	_, err := n.Admin().ForceRelease(ctx, "seat", 0, 0)
	require.NoError(t, err)
	select {
	case <-s.Done():
	case <-ctx.Done():
		t.Error("the holder was not notified")
	}
}
