package placement

import (
	"testing"
	"time"
)

func TestRoundTrips(t *testing.T) {
	const late = 200 * ms
	for what, c := range map[string]struct {
		took []time.Duration
		peak time.Duration
		want Link
	}{
		"queueing":    {[]time.Duration{ms, 90 * ms, ms, 90 * ms, ms, 90 * ms, ms, 90 * ms}, 0, Link{ms, 0}},
		"loss":        {[]time.Duration{ms, late, ms, late, ms, late, ms, ms}, 0, Link{ms, 0.125}},
		"pauses":      {[]time.Duration{ms, late, ms, late, ms, late, ms, ms}, late, Link{ms, 0}},
		"a new route": {[]time.Duration{ms, late, late, late, late, late, late, late, late}, 0, Link{late, 0}},
	} {
		var r RoundTrips
		for _, took := range c.took {
			r.Add(0, took, c.peak)
		}
		if got := r.Link(); got != c.want || r.Suspect() != (c.want.Loss > 0) {
			t.Errorf("%s: %+v, want %+v", what, got, c.want)
		}
		r.Add(lossWindow+1, 2*ms, 0)
		if got := r.Link(); got != (Link{RoundTrip: 2 * ms}) {
			t.Errorf("%s, later: %+v", what, got)
		}
	}
}

// A starved host notices only some of its pauses, and those too late.
func TestStarvationIsNoLoss(t *testing.T) {
	var r RoundTrips
	for i := range time.Duration(6) {
		now := i * 2 * time.Second
		for _, took := range []time.Duration{ms, 200 * ms, ms} {
			r.Add(now, took, 0)
		}
		r.Add(now+beat, ms, i%2*lateBy)
	}
	if got := r.Link(); got.Loss > 0 {
		t.Errorf("got %+v; want no loss", got)
	}
}

func TestRate(t *testing.T) {
	var r Rate
	r.Observe(time.Second, 1000)
	if got := r.Observe(3*time.Second, 1100); got != 50 || r.Observe(3*time.Second+beat, 1100) != 50 {
		t.Errorf("%v per second, and then %+v", got, r)
	}
}
