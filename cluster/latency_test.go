package cluster

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/test/kit"
)

// The write time is the median of the latest writes, and becomes unknown soon after them.
func TestWriteTimes(t *testing.T) {
	var w latencies
	for i, c := range []struct{ took, want time.Duration }{
		{10, 0}, {20, 0}, {1000, 20}, {1000, 1000}, {30, 1000}, {40, 40}, {50, 40},
	} {
		w.add(c.took, time.Duration(i))
		if got := w.median(time.Duration(i)); got != c.want {
			t.Errorf("after write %d: %d, want %d", i, got, c.want)
		}
	}
	if recent, later := w.median(latenciesMeasuredFor+4), w.median(latenciesMeasuredFor+5); recent != 40 || later != 0 {
		t.Errorf("half a minute later: %d, %d", recent, later)
	}
}

func TestWriteTimeInAnyOrder(t *testing.T) {
	for _, order := range kit.Permutations[time.Duration](10, 20, 1000) {
		var w latencies
		for _, took := range order {
			w.add(took, 0)
		}
		if got := w.median(0); got != 20 {
			t.Errorf("the median of %v is %v, want 20ns", order, got)
		}
	}
}
