package remote

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/election"
)

// A lastRead remembers the lock that its backend has returned last.
type lastRead struct {
	*Backend
	lock api.LockView
}

func (b *lastRead) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	v, err := b.Backend.Inspect(ctx, q)
	if err == nil {
		b.lock = v.Locks[0]
	}
	return v, err
}

func TestSmallQuestionsTransferNoCrowd(t *testing.T) {
	w, ctx := newWorld(t, 1), t.Context()
	b := &lastRead{Backend: w.open(Options{}, 0)}
	c, err := lockapi.New(b, lockapi.Options{})
	require.NoError(t, err)
	defer c.Close(ctx)
	const crowd = 3
	for range crowd {
		_, err := c.Semaphore("full", crowd).Acquire(ctx, 1)
		require.NoError(t, err)
	}
	for name, read := range map[string]func(){
		"IsLocked": func() {
			locked, err := c.Semaphore("full", crowd).IsLocked(ctx)
			assert.NoError(t, err)
			assert.True(t, locked)
		},
		"Load": func() { _, _ = c.Load(ctx, "full") },
		"Observe": func() {
			for _, err := range election.Observe(ctx, c, "full") {
				assert.NoError(t, err)
				break
			}
		},
	} {
		all, err := c.Inspect(ctx, "full")
		require.NoError(t, err)
		assert.Len(t, all.Holders, crowd)
		read()
		assert.Len(t, b.lock.Holders, 1, name)
	}
}

func TestBriefReadHasTheWaitChainOnRequest(t *testing.T) {
	w, ctx := newWorld(t, 1), t.Context()
	c, err := lockapi.New(w.machine, lockapi.Options{})
	require.NoError(t, err)
	defer c.Close(ctx)
	for name, owner := range map[string]string{"a": "ann", "b": "bob"} {
		_, err := c.Mutex(name).WithReentrantOwner(owner).Acquire(ctx)
		require.NoError(t, err)
	}
	c.Mutex("b").WithReentrantOwner("ann").AcquireAsync(ctx)
	until(t, "ann waits", func() bool {
		lock, err := c.Inspect(ctx, "b")
		return err == nil && lock.WaiterCount == 1
	})
	b := w.open(Options{}, 0)
	for chain, links := range map[bool]int{false: 0, true: 1} {
		v, err := b.Inspect(ctx, backend.Query{Name: "a", Brief: true, Chain: chain})
		require.NoError(t, err)
		assert.Len(t, v.Locks[0].WaitChain, links)
	}
}

func TestStoresReachOnlyWatchesThatAsk(t *testing.T) {
	w, ctx := newWorld(t, 1), t.Context()
	holder, err := lockapi.New(w.machine, lockapi.Options{})
	require.NoError(t, err)
	defer holder.Close(ctx)
	for stores, want := range map[bool]api.ChangeKind{false: api.ChangeEnded, true: api.ChangeStored} {
		grant, err := holder.Mutex("a").Acquire(ctx)
		require.NoError(t, err)
		started := false
		for events, err := range w.open(Options{}, 0).Watch(ctx, backend.WatchQuery{Stores: stores}) {
			require.NoError(t, err)
			assert.Equal(t, stores, events.Stores)
			if len(events.All) > 0 {
				assert.Equal(t, want, events.All[0].Kind)
				assert.EqualValues(t, grant.Token, events.All[0].Token)
				break
			}
			if !started {
				require.NoError(t, grant.Store(ctx, "value"))
				require.NoError(t, grant.Release(ctx))
			}
			started = true
		}
	}
}
