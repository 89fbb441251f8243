package feed

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A watch has only the names with its prefix, and its reader can keep every batch.
func TestWatchBatches(t *testing.T) {
	var f Feed
	var batches [][]api.Change
	for events, err := range f.Watch(t.Context(), backend.WatchQuery{Prefix: "a/b"}) {
		require.NoError(t, err)
		batches = append(batches, events.All)
		if len(batches) == 3 {
			break
		}
		at := events.Index + 1
		f.Add(at, []api.Change{{Index: at, Name: "a/b"}, {Index: at, Name: "a/"}, {Index: at, Name: "b/"}})
	}
	want := []api.Change{{Index: 1, Name: "a/b"}, {Index: 2, Name: "a/b"}}
	require.Equal(t, want, slices.Concat(batches...), fmt.Sprint(batches))
}
