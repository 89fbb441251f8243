package lockapi_test

import (
	"context"
	"iter"
	"math"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// canned is a backend whose reads are scripted.
type canned struct {
	backend.Backend
	view    func(backend.Query) backend.View
	batches []backend.Events // each watch yields one, and then breaks
	after   []api.Index      // where each watch began
}

func (b *canned) Inspect(_ context.Context, q backend.Query) (backend.View, error) {
	return b.view(q), nil
}

func (b *canned) Watch(_ context.Context, q backend.WatchQuery) iter.Seq2[backend.Events, error] {
	next := b.batches[len(b.after)]
	b.after = append(b.after, q.After)
	return func(yield func(backend.Events, error) bool) {
		if yield(next, nil) {
			yield(backend.Events{}, lockapi.ErrUnavailable)
		}
	}
}

func (w *world) clientOf(b backend.Backend, o lockapi.Options) *lockapi.Client {
	c, err := lockapi.New(w.Clocked(b), o)
	require.NoError(w.T, err)
	w.Clients = append(w.Clients, c)
	return c
}

func TestInspectTranslatesEveryField(t *testing.T) {
	view := api.LockView{
		Name: "a/b", Kind: api.KindSemaphore, Limit: 3, Holds: 4, Waits: 5,
		Holders: []api.HolderView{{
			Session: 1, Label: "one", Owner: "anna", Mode: api.Shared, Identity: "ci",
			Permits: 6, Count: 7, Token: 8, Held: 9, Expires: 10,
		}, {Owner: "~1.1", Mode: api.Counted, Held: api.NotRecorded, Expires: api.KeyTTLMax, Recalled: true}},
		Waiters: []api.WaiterView{
			{Session: 2, Label: "two", Owner: "ben", Mode: api.Exclusive, Permits: 11, Waiting: 12, Disconnected: true},
			{Mode: api.Counted, Waiting: api.NotRecorded, Skipped: true},
		},
		WaitChain: []api.Link{{
			Name: "c", Waiter: api.Party{Session: 1, Label: "one", Owner: "anna"}, Mode: api.Shared,
			Blocker: api.Party{Session: 2, Label: "two", Owner: "ben"}, Has: api.Exclusive, Waits: true,
		}},
		Stored: api.Stored{Value: "v", Token: 13, Age: 14},
	}
	anna := lockapi.Party{Session: 1, Label: "one", Owner: "anna", Mode: lockapi.ModeShared}
	ben := lockapi.Party{Session: 2, Label: "two", Owner: "ben", Mode: lockapi.ModeExclusive}
	unnamed := lockapi.Party{Mode: lockapi.ModePermits}
	inWorld(t, func(t *testing.T, w *world) {
		c := w.clientOf(&canned{Backend: w.Machine, view: func(backend.Query) backend.View {
			return backend.View{Locks: []api.LockView{view}}
		}}, lockapi.Options{})
		got, err := c.Inspect(w.Ctx, "a/b")
		require.NoError(t, err)
		assert.Equal(t, lockapi.LockInfo{
			Name: "a/b", Limit: 3, HolderCount: 4, WaiterCount: 5,
			Holders: []lockapi.Holder{
				{Party: anna, Identity: "ci", Permits: 6, Count: 7, Token: 8, Held: 9, Expires: 10},
				{Party: unnamed, Expires: math.MaxInt64, Wanted: true},
			},
			Waiters: []lockapi.Waiter{
				{Party: ben, Permits: 11, Waiting: 12, Disconnected: true}, {Party: unnamed, Skipped: true},
			},
			Blocked: []lockapi.Dependency{{Name: "c", Waiter: anna, Blocker: ben, Queued: true}},
			Stored:  lockapi.Stored{Value: "v", Token: 13, Age: 14},
		}, got)
	})
}

func TestWatchTranslatesEventsOfOneCluster(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		change := api.Change{Index: 6, At: 2, Kind: api.ChangeGranted, Name: "x", Mode: api.Shared, Grant: 3, Token: 4}
		b := &canned{Backend: w.Machine, batches: []backend.Events{
			{Index: 7, Cluster: "lost", All: []api.Change{change}}, {Index: 8, Cluster: "lost"}, {Cluster: "restored"},
		}}
		var got []lockapi.Events
		for batch, err := range w.clientOf(b, lockapi.Options{}).Watch(w.Ctx, "", 5) {
			if len(got) == 2 {
				require.ErrorIs(t, err, lockapi.ErrCompacted)
			}
			got = append(got, batch)
		}
		assert.Equal(t, []api.Index{5, 7, 8}, b.after)
		assert.Equal(t, []lockapi.Events{{Index: 7, All: []lockapi.Event{{
			Index: 6, At: 2, Kind: lockapi.EventGranted, Name: "x", Grant: 3, Token: 4,
			Party: lockapi.Party{Mode: lockapi.ModeShared},
		}}}, {Index: 8}, {}}, got)
	})
}
