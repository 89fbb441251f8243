package feed

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func startWatches(t *testing.T, f *Feed, n int, prefix string) (all []*record) {
	for range n {
		all = append(all, startWatch(t.Context(), f, backend.WatchQuery{Prefix: prefix}))
	}
	return all
}

// addEntry adds an entry with that many changes, one of them of "busy", and lets the watches run.
func addEntry(f *Feed, at api.Index, changes int) {
	all := make([]api.Change, changes)
	for i := range all {
		all[i] = api.Change{Index: at, Kind: api.ChangeGranted, Name: "other"}
	}
	all[0].Name = "busy"
	f.Add(at, all)
	synctest.Wait()
}

// A crowd gets the first event at once, and the others in few batches.
func TestCrowdOfWatchesGetsLargerBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const entries = 100
		var f Feed
		crowd := startWatches(t, &f, 500, "busy")
		addEntry(&f, 1, 1)
		for _, w := range crowd {
			require.Len(t, w.events, 1)
		}
		for at := api.Index(2); at <= entries; at++ {
			time.Sleep(time.Millisecond)
			addEntry(&f, at, 1)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		batches := 0
		for _, w := range crowd {
			require.Len(t, w.events, entries)
			batches += w.batches
		}
		assert.Less(t, batches, len(crowd)*entries/10)
	})
}

// Neither sleeping nor ended watches make a crowd. No time passes here.
func TestFewBusyWatchesNeverPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Feed
		startWatches(t, &f, 100, "quiet")
		for range 100 {
			for _, err := range f.Watch(t.Context(), backend.WatchQuery{}) {
				require.NoError(t, err)
				break
			}
		}
		busy := startWatches(t, &f, 10, "busy")
		for at := api.Index(1); at <= 20; at++ {
			addEntry(&f, at, 1)
		}
		for _, w := range busy {
			assert.Equal(t, 20, w.batches)
		}
	})
}

// No time passes here either, so only the feed's turnover can end a pause.
//
//fault:watch-pauses-through-turnover
func TestPausedWatchesKeepUpWithTheFeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const entries = 2 * Size / readBatch
		var f Feed
		crowd := startWatches(t, &f, 30, "busy")
		for at := api.Index(1); at <= entries; at++ {
			addEntry(&f, at, readBatch)
		}
		time.Sleep(time.Second)
		synctest.Wait()
		for _, w := range crowd {
			require.NoError(t, w.err)
			require.Len(t, w.events, entries)
		}
	})
}
