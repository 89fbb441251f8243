package placement

import (
	"math"
	"slices"
	"time"
)

const (
	// lossWindow holds over a hundred round trips of a suspect link. With 5 % packet loss, about
	// ten of them are late.
	lossWindow = 15 * time.Second
	// lateBy is a little less than TCP's minimum retransmission timeout, 200 ms on Linux.
	lateBy = 150 * time.Millisecond
	// lateIgnored is how many late round trips in the window can be a coincidence.
	lateIgnored = 2
	// distanceSamples is how many round trips it takes for one to meet no queue.
	distanceSamples = 8
)

// RoundTrips estimates a Link from round trips over TCP. The zero value is empty.
//
// The distance is the shortest recent round trip, since load only lengthens some. TCP hides loss,
// and neither a minimum nor a median sees 5 % of it. But a lost packet makes one round trip much
// longer than both of its neighbors, which a change of distance does not.
type RoundTrips struct{ samples []roundTrip }

type roundTrip struct {
	ended, took time.Duration
	paused      bool // a scheduling delay could be mistaken for a lost packet
}

// Add records a round trip that ends now. peakDelay is the higher of the two voters'.
func (r *RoundTrips) Add(now, took, peakDelay time.Duration) {
	r.samples = slices.DeleteFunc(r.samples, func(s roundTrip) bool { return now-s.ended > lossWindow })
	r.samples = append(r.samples, roundTrip{now, min(took, latencyMax), peakDelay > lateBy/2})
}

// Link returns the estimate. It requires a call of Add.
func (r *RoundTrips) Link() Link {
	l := Link{RoundTrip: latencyMax}
	for _, s := range r.samples[max(0, len(r.samples)-distanceSamples):] {
		l.RoundTrip = min(l.RoundTrip, s.took)
	}
	// For every two pauses that a process notices, about one falls between its ticks.
	unexplained, explained := r.late()
	l.Loss = float64(max(0, unexplained-explained/2-lateIgnored)) / float64(len(r.samples))
	return l
}

// Suspect reports whether a recent round trip was late, so that more of them are worth their cost.
func (r *RoundTrips) Suspect() bool {
	unexplained, _ := r.late()
	return unexplained > 0
}

// late counts the late round trips, by whether a pause explains them. A pause is noticed only at
// the next tick.
func (r *RoundTrips) late() (unexplained, explained int) {
	nextPause := time.Duration(math.MaxInt64)
	for i := len(r.samples) - 2; i > 0; i-- {
		s := r.samples[i]
		before, after := r.samples[i-1], r.samples[i+1]
		if after.paused {
			nextPause = after.ended
		}
		switch {
		case s.took <= max(before.took, after.took)+lateBy:
		case s.paused || nextPause-s.ended < time.Second:
			explained++
		default:
			unexplained++
		}
	}
	return unexplained, explained
}

// Delays estimates a process's scheduling delay. The zero value is empty.
type Delays struct{ latest [8]time.Duration } // newest first

// Add records how late a goroutine ran.
func (d *Delays) Add(late time.Duration) {
	copy(d.latest[1:], d.latest[:])
	d.latest[0] = min(max(late, 0), latencyMax)
}

// Delay returns LatencyReport.Delay. A starved process is late every time, and a noisy one is not.
func (d *Delays) Delay() time.Duration { return slices.Min(d.latest[:3]) }

// Peak returns LatencyReport.PeakDelay.
func (d *Delays) Peak() time.Duration { return slices.Max(d.latest[:]) }

// rateWindow is the time over which a Rate is smoothed. It spans several entries of a busy leader.
const rateWindow = 500 * time.Millisecond

// A Rate estimates how fast a counter rises. The zero value is ready to use.
type Rate struct {
	at        time.Duration
	count     uint64
	perSecond float64
}

// Observe records the counter's value, and returns its recent rise per second.
func (r *Rate) Observe(now time.Duration, count uint64) float64 {
	if passed := now - r.at; passed >= rateWindow {
		*r = Rate{now, count, float64(count-r.count) / passed.Seconds()}
	}
	return r.perSecond
}
