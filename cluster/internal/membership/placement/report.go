// Package placement decides which voter should lead.
//
// Distance, packet loss, a slow disk and a starved process all show as one quantity: how long a
// commit would take under each voter. Every voter sends the others a [LatencyReport]. A [View]
// ranks the voters by those reports, and the leader's [Judge] decides when a difference is worth a
// transfer.
//
// Load follows leadership, and makes any idle follower look better. Three things keep that from
// moving leadership in circles: estimators that ignore queueing (estimate.go), a ranking that
// discounts the leader's own work (rank.go), and a backoff that outlives the leader (move.go).
//
// The package has no clock, goroutine or I/O. No guarantee depends on it: a wrong decision costs
// one election.
package placement

import (
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// A LatencyReport is what a voter has measured. It is immutable once it has been shared.
type LatencyReport struct {
	Priority int           `json:"priority,omitempty"`
	Uptime   time.Duration `json:"uptime_ns"`
	// Unfit means that the voter is stopping, leaving, misplaced or short of disk space.
	Unfit bool `json:"unfit,omitempty"`
	// Resting means that it is Stalled, or gave up its leadership on request within Respite.
	Resting bool `json:"resting,omitempty"`
	// Stalled means that it made way less than Respite ago. No probe shows what blocked its links.
	Stalled bool `json:"stalled,omitempty"`
	// Write is its log write latency, including fsync, or 0 if it has not written recently.
	Write time.Duration `json:"write_ns,omitempty"`
	// Delay is how long a runnable goroutine waits for a CPU.
	Delay time.Duration `json:"delay_ns,omitempty"`
	// PeakDelay is the longest such wait of the last two seconds.
	PeakDelay time.Duration `json:"peak_delay_ns,omitempty"`
	// Links has the links that this voter measures, by the other voter's ID.
	Links map[string]Link `json:"links,omitempty"`
}

// A Link describes the network between two voters.
type Link struct {
	RoundTrip time.Duration `json:"round_trip_ns"`
	// Loss is the share of round trips that waited for a retransmission, from 0 to 1.
	Loss float64 `json:"loss,omitempty"`
}

const (
	// PriorityMax is the highest priority. It leaves room to order any number of sites.
	PriorityMax = 100
	// latencyMax caps every measurement, so that no sum overflows.
	latencyMax = time.Hour
)

// Valid reports whether a report from the network is within its bounds.
func (r *LatencyReport) Valid() bool {
	for id, l := range r.Links {
		if member.ValidID(id) != nil || !isLatency(l.RoundTrip) || l.Loss < 0 || l.Loss > 1 {
			return false
		}
	}
	return r.Priority >= 0 && r.Priority <= PriorityMax && r.Uptime >= 0 &&
		isLatency(r.Write) && isLatency(r.Delay) && isLatency(r.PeakDelay) && len(r.Links) <= member.Max
}

func isLatency(d time.Duration) bool { return d >= 0 && d <= latencyMax }

// Reports holds the recent reports, by voter ID. It lacks voters that are down.
type Reports map[string]LatencyReport

// Between returns the link between two voters, without the time that their scheduling delays can
// explain. It takes the worse of their measurements, since a proxy can slow the streams that one of
// them dials, and a commit uses both: the leader dials to replicate, and a follower to forward.
func (r Reports) Between(a, b string) (_ Link, known bool) {
	out, knownOut := r[a].Links[b]
	back, knownBack := r[b].Links[a]
	return Link{
		RoundTrip: r[a].withoutDelay(r[b].withoutDelay(max(out.RoundTrip, back.RoundTrip))),
		Loss:      max(out.Loss, back.Loss),
	}, knownOut || knownBack
}

// wakeupMax is the scheduling delay of an idle process, which comes from the timers' resolution.
const wakeupMax = 2 * time.Millisecond

// withoutDelay corrects a measurement during which the voter's process had to be scheduled twice.
func (r LatencyReport) withoutDelay(d time.Duration) time.Duration {
	return max(0, d-2*max(0, r.Delay-wakeupMax))
}
