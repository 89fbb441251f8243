package kubelockd

import (
	"context"
	"time"

	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

const (
	// stopTime is how long client-go gets to notice that its deadline has passed.
	stopTime = 500 * time.Millisecond
	// marginDivisor: the leader's clock may count one part in marginDivisor less than another
	// candidate's, as for a lease. This module must not depend on lockd's internal constant.
	marginDivisor = 10
)

// A pace is what a leader has observed of its elector's timing.
//
// client-go tells a lock only its LeaseDuration. But the first call after a renewal arrives
// RetryPeriod later, under a context that expires after RenewDeadline. That deadline is when the
// leader would stop.
type pace struct {
	renewed time.Time // when the last Update succeeded; zero once another call has arrived
	// graces are the last two times from a successful Update to the next deadline, or 0 if unknown.
	// One is not enough, because the first renewal follows the election without a pause.
	graces [2]time.Duration
	store  time.Duration // how long the last record took to store
}

// observe is called at the start of each of the elector's calls.
func (p *pace) observe(ctx context.Context) {
	if p.renewed.IsZero() {
		return
	}
	var grace time.Duration
	if deadline, has := ctx.Deadline(); has {
		grace = deadline.Sub(p.renewed)
	}
	p.graces = [2]time.Duration{p.graces[1], grace}
	p.renewed = time.Time{}
}

// forget is called whenever the next success might be an election. Otherwise both graces could be
// those of first renewals.
func (p *pace) forget() { *p = pace{store: p.store} }

// grace returns how long the leader might work after a successful Update.
func (p *pace) grace(r resourcelock.LeaderElectionRecord) time.Duration {
	// LeaseDuration is rounded down to seconds. It exceeds RenewDeadline, which exceeds
	// RetryPeriod.
	longest := 2 * time.Duration(r.LeaseDurationSeconds+1) * time.Second
	if min(p.graces[0], p.graces[1]) <= 0 {
		return longest
	}
	return min(max(p.graces[0], p.graces[1])+stopTime, longest)
}

// term returns how long the other candidates must wait after the record has changed, in whole
// seconds. They count from the change, but the leader's grace counts from the response. So the term
// leaves time for a store that is twice as slow as the last.
func (p *pace) term(r resourcelock.LeaderElectionRecord) time.Duration {
	needed := (p.grace(r) + 2*p.store) / (marginDivisor - 1) * marginDivisor
	return max(needed.Truncate(time.Second)+time.Second, time.Duration(r.LeaseDurationSeconds)*time.Second)
}

// usable returns how much of a term the leader can rely on, by its own clock.
func usable(term time.Duration) time.Duration { return term - term/marginDivisor }
