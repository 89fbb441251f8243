package placement

import (
	"slices"
	"time"
)

const (
	// lossCost is what a late round trip adds: one retransmission timeout for the commit, and one
	// for the requests, which cross the same network.
	lossCost = 400 * time.Millisecond
	// delayIgnored is the scheduling delay that any loaded host has: a few time slices.
	delayIgnored = 25 * time.Millisecond
	// noiseFactor is by how much a delay must exceed the peak of the calmest voter. If all hosts
	// are short of CPU, the leader suffers most, and so would the next.
	noiseFactor = 4
	// leaderWakeups is how often a commit waits for the leader's scheduler: to read the request,
	// to propose it, to read an acknowledgment, and to respond.
	leaderWakeups = 4
	// busyRate is the number of commands per second from which a leader's scheduling delay counts
	// as the result of its work. The next leader would inherit it.
	busyRate = 2000

	// A commit time is clearly better if it is shorter by gainMin, and by gainFactor.
	gainMin    = 10 * time.Millisecond
	gainFactor = 2
	// tie is the difference below which two voters have the same rank.
	tie = 2 * time.Millisecond

	// faultMin is the commit time, apart from distance, at which a voter can lose its priority.
	// Most writes take under 20 ms, even on spinning disks.
	faultMin = 100 * time.Millisecond
	// stableAfter is the uptime at which a follower's priority counts. A process in a crash loop
	// rarely reaches it.
	stableAfter = 30 * time.Second

	// never is the commit time under a voter that is not known to reach a quorum.
	never = 100 * latencyMax
)

// A View is what the leader knows about the voters.
type View struct {
	Leader  string
	Voters  []Voter // including the leader
	Reports Reports
	Rate    float64 // commands applied per second
}

// A Voter is the leader's own knowledge of a voter.
type Voter struct {
	ID              string
	Alive, CaughtUp bool
}

// CommitTime returns how long a commit would take if the voter led.
func (v *View) CommitTime(id string) time.Duration { return v.commitTime(id, true) }

func (v *View) commitTime(id string, withDistance bool) time.Duration {
	if _, reports := v.Reports[id]; !reports {
		return never
	}
	acknowledged := []time.Duration{0} // by the voter itself
	for _, other := range v.Voters {
		link, known := v.link(id, other)
		if !withDistance {
			link.RoundTrip = 0
		}
		if other.ID != id && known {
			network := link.RoundTrip + time.Duration(link.Loss*float64(lossCost))
			acknowledged = append(acknowledged, network+v.write(other.ID)+v.starvation(other.ID))
		}
	}
	quorum := len(v.Voters)/2 + 1
	if len(acknowledged) < quorum {
		return never
	}
	slices.Sort(acknowledged)
	// A leader writes in parallel with its followers, but finishes each entry before the next.
	return max(v.write(id), acknowledged[quorum-1]) + leaderWakeups*v.starvation(id)
}

// link returns the link from one voter to another. The leader has the benefit of the doubt: a live
// voter that reports nothing, counts as being next to it.
func (v *View) link(id string, other Voter) (_ Link, known bool) {
	link, known := v.Reports.Between(id, other.ID)
	_, reports := v.Reports[other.ID]
	switch {
	case known || !other.Alive:
		return link, known
	case id == v.Leader:
		return Link{}, true
	case !reports:
		return v.Reports.Between(id, v.Leader)
	}
	return Link{}, false
}

func (v *View) write(id string) time.Duration {
	r := v.Reports[id]
	return r.withoutDelay(r.Write)
}

func (v *View) starvation(id string) time.Duration {
	if id == v.Leader && v.Rate >= busyRate {
		return 0
	}
	noise := latencyMax
	for _, r := range v.Reports {
		noise = min(noise, r.PeakDelay)
	}
	return max(0, v.Reports[id].Delay-delayIgnored-noiseFactor*noise)
}

func clearlyBetter(a, than time.Duration) bool { return than-a >= gainMin && than >= gainFactor*a }

// priority returns the priority that counts now. The operator's overrides any distance, since it
// says where the clients are. It does not override a fault that another voter is free of.
func (v *View) priority(id string) int {
	r := v.Reports[id]
	if r.Priority == 0 || r.Unfit || id != v.Leader && (r.Resting || r.Uptime < stableAfter) {
		return 0
	}
	own := v.commitTime(id, false)
	for _, other := range v.Voters {
		if own >= faultMin && clearlyBetter(v.commitTime(other.ID, false), own) {
			return 0
		}
	}
	return r.Priority
}

// Ranks returns, by ID, how many voters would make a better leader: by priority, and then by commit
// time. Voters that report nothing follow those that do, then come resting ones, and
// unfit ones last.
func (v *View) Ranks() map[string]int {
	return v.ranks(func(a, than time.Duration) bool { return a+tie < than })
}

// Tiers is Ranks without the differences in commit time that a Judge would not act on. So a
// successor can be chosen on other grounds within the best tier, and keeps the leadership.
func (v *View) Tiers() map[string]int { return v.ranks(clearlyBetter) }

func (v *View) ranks(faster func(a, than time.Duration) bool) map[string]int {
	priorities, times := make(map[string]int), make(map[string]time.Duration)
	for _, voter := range v.Voters {
		priorities[voter.ID], times[voter.ID] = v.priority(voter.ID), v.CommitTime(voter.ID)
		switch r := v.Reports[voter.ID]; {
		case r.Unfit:
			priorities[voter.ID] = -2
		case r.Resting && voter.ID != v.Leader:
			priorities[voter.ID] = -1
		}
	}
	ranks := make(map[string]int)
	for id, own := range priorities {
		for other, priority := range priorities {
			if priority > own || priority == own && faster(times[other], times[id]) {
				ranks[id]++
			}
		}
	}
	return ranks
}
