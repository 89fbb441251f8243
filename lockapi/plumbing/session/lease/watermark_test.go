package lease

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

func renewedAt(at api.Instant, lastEvent api.EventID) *api.Result {
	r := api.Renewed(0, lastEvent)
	r.At = at
	return &r
}

// A renewal raises the watermark only once the events before it have been applied.
//
//fault:watermark-passes-missed-event
//fault:any-event-raises-watermark
func TestWatermarkAwaitsEvents(t *testing.T) {
	var w Watermark
	w.Renewed(renewedAt(10, 0), 0)
	w.Renewed(renewedAt(30, 2), 0)
	w.Renewed(renewedAt(40, 3), 0)
	for seen, want := range []api.Instant{10, 10, 30} {
		w.Seen(api.EventID(seen))
		require.Equal(t, want, w.At(), "after %d events", seen)
	}
	w.Renewed(renewedAt(50, 3), 2)
	w.Seen(3)
	require.EqualValues(t, 50, w.At())
}

func TestWatermarkDoesNotMoveBack(t *testing.T) {
	var w Watermark
	w.Renewed(renewedAt(30, 0), 0)
	w.Renewed(renewedAt(10, 0), 0)
	require.EqualValues(t, 30, w.At(), "after a late response")
	w.Renewed(renewedAt(40, 1), 0)
	w.Renewed(renewedAt(50, 1), 1)
	w.Seen(1)
	require.EqualValues(t, 50, w.At(), "after the event that an earlier renewal awaited")
}
