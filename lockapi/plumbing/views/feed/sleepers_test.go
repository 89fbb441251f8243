package feed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A record is what a watch has yielded. Read it after synctest.Wait.
type record struct {
	query   backend.WatchQuery
	events  []api.Change
	index   api.Index
	batches int // without the first
	err     error
}

func startWatch(ctx context.Context, f *Feed, q backend.WatchQuery) *record {
	r := &record{query: q, batches: -1}
	go func() {
		for batch, err := range f.Watch(ctx, q) {
			if r.err = err; err == nil {
				r.events, r.index = append(r.events, batch.All...), batch.Index
				r.batches++
			}
		}
	}()
	synctest.Wait()
	return r
}

// Watches of nested prefixes get exactly their events, whether those find them asleep or awake.
//
//fault:watch-wakes-too-late
func TestWatchesMissNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Feed
		f.Add(1, nil)
		var watches []*record
		for _, prefix := range []string{"", "a", "a/", "a/", "a/1", "a/12", "b/1", "never"} {
			for _, stores := range []bool{false, true} {
				watches = append(watches, startWatch(t.Context(), &f, backend.WatchQuery{Prefix: prefix, Stores: stores}))
			}
		}
		random := rand.New(rand.NewPCG(1, 2))
		names := []string{"a", "a/", "a/1", "a/12", "a/2", "b/1", "c", "c", "c", "c"}
		var all []api.Change
		for at := api.Index(2); at < 3000; at++ {
			changes := make([]api.Change, random.IntN(4))
			if at%1000 == 0 {
				changes = make([]api.Change, 2*readBatch)
			}
			for i := range changes {
				kind := 1 + api.ChangeKind(random.IntN(int(api.ChangeStored)))
				changes[i] = api.Change{Index: at, Kind: kind, Name: names[random.IntN(len(names))]}
			}
			f.Add(at, changes)
			all = append(all, changes...)
			if random.IntN(3) == 0 {
				time.Sleep(time.Duration(random.Int64N(int64(time.Second))))
			}
		}
		f.Close()
		synctest.Wait()
		for _, w := range watches {
			want := slices.DeleteFunc(slices.Clone(all), func(c api.Change) bool {
				isWanted := c.Kind <= api.ChangeLeft || w.query.Stores && c.Kind == api.ChangeStored
				return !isWanted || !strings.HasPrefix(c.Name, w.query.Prefix)
			})
			assert.True(t, slices.Equal(want, w.events), "%+v: got %d events; want %d", w.query, len(w.events), len(want))
			assert.ErrorIs(t, w.err, backend.ErrClosed)
		}
	})
}

func TestOtherChangesWakeNoWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Feed
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var watches []*record
		for i := range 100 {
			watches = append(watches, startWatch(ctx, &f, backend.WatchQuery{Prefix: fmt.Sprintf("quiet/%03d", i)}))
		}
		for range 100 {
			grow(&f, 1)
			f.Add(f.applied+1, []api.Change{{Index: f.applied + 1, Kind: api.ChangeStored, Name: "quiet/007"}})
			synctest.Wait()
		}
		for _, w := range watches {
			require.Zero(t, w.batches, w.query.Prefix)
		}
		assert.Len(t, f.sleepers.shapes, 1, "lookups per change")
		cancel()
		synctest.Wait()
		assert.Empty(t, f.sleepers.groups)
		assert.Empty(t, f.sleepers.shapes)
	})
}

// However fast the feed discards changes, the reader of a quiet prefix has an index to resume from.
//
//fault:watch-sleeps-through-turnover
func TestSleepingWatchKeepsUpWithABusyFeed(t *testing.T) {
	for _, owner := range []string{"", strings.Repeat("x", textMax/4096)} {
		synctest.Test(t, func(t *testing.T) {
			var f Feed
			f.Add(1, nil)
			w := startWatch(t.Context(), &f, backend.WatchQuery{Prefix: "quiet"})
			const turnovers, steps = 2, 64 // per turnover
			changes := make([]api.Change, min(Size, textMax/max(len(owner), 1))/steps)
			for range turnovers * steps {
				for i := range changes {
					changes[i] = api.Change{Index: f.applied + 1, Kind: api.ChangeGranted, Name: "busy", Owner: owner}
				}
				f.Add(f.applied+1, changes)
				synctest.Wait()
				require.LessOrEqual(t, f.applied-w.index, api.Index(steps/advancesPerTurnover))
			}
			assert.Greater(t, f.Oldest(), api.Index(steps/2), "the feed has discarded too little")
			assert.LessOrEqual(t, w.batches, turnovers*advancesPerTurnover)
		})
	}
}

// Entries without changes count too: a node that has restarted has nothing before its snapshot.
//
//fault:watch-index-stands-still
func TestHeartbeatsAdvanceTheIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Feed
		grow(&f, 1)
		time.Sleep(heartbeatGrain / 3)
		w := startWatch(t.Context(), &f, backend.WatchQuery{Prefix: "quiet"})
		for beats := 1; beats <= 100; beats++ {
			grow(&f, beats%2)
			f.Add(f.applied+1, nil)
			time.Sleep(heartbeat)
			synctest.Wait()
			require.Equal(t, beats, w.batches)
			require.Equal(t, f.applied, w.index)
		}
	})
}

//fault:watch-sleeps-through-reset
func TestReplacedStateEndsASleepingWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Feed
		grow(&f, 1)
		w := startWatch(t.Context(), &f, backend.WatchQuery{Prefix: "quiet"})
		f.Reset(100)
		synctest.Wait()
		assert.ErrorIs(t, w.err, backend.ErrCompacted)
	})
}
