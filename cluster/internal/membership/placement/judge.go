package placement

import (
	"maps"
	"time"
)

const (
	// patienceMax is how long a voter must be clearly better before it gets the leadership. Beyond
	// patientGain the time shrinks in proportion, down to patienceMin: 2 s for a gain of 250 ms.
	patienceMax = 5 * time.Second
	patienceMin = 500 * time.Millisecond
	patientGain = 100 * time.Millisecond
	// fading is how long it takes for all evidence to be forgotten.
	fading = 4 * time.Second
	// stepMax is the most time that one observation stands for. The process might have been paused.
	stepMax = time.Second
)

// A Judge decides when one leader should transfer its leadership. The zero value is ready to use.
type Judge struct {
	observed time.Duration
	claims   map[string]claim // by ID
}

// A claim is the evidence that a follower should lead.
type claim struct {
	why      Reason        // as of the last observation; "" if it should not
	gain     time.Duration // as of the last observation
	evidence float64       // 1 is enough
}

// Decide takes an observation, and returns the voter that should lead from now on, or "". Call it a
// few times per second, with a monotonic time.
func (j *Judge) Decide(now time.Duration, v *View, last Move) (to string, why Reason) {
	step, before := min(now-j.observed, stepMax), j.claims
	j.observed, j.claims = now, make(map[string]claim)
	due := false
	for _, voter := range v.Voters {
		c := v.claimOf(voter, last)
		c.evidence = before[voter.ID].evidenceAfter(step, c)
		j.claims[voter.ID] = c
		due = due || c.why != "" && c.evidence >= 1
	}
	if !due {
		return "", ""
	}
	to = j.best(v, last)
	why = j.claims[to].why
	j.claims = nil
	return to, why
}

// Deliberates reports whether the last observation spoke for a transfer that is not due yet.
func (j *Judge) Deliberates() bool {
	for _, c := range j.claims {
		if c.why != "" {
			return true
		}
	}
	return false
}

// best chooses among the voters with at least half of the evidence, since the first to have all of
// it might be second best. A move that did not help is undone, unless a third voter ranks higher.
func (j *Judge) best(v *View, last Move) (id string) {
	ranks := v.Ranks()
	for _, voter := range v.Voters {
		c, rank := j.claims[voter.ID], ranks[voter.ID]
		if c.why == "" || c.evidence < 0.5 {
			continue
		}
		if id == "" || rank < ranks[id] || rank == ranks[id] && c.why.undoes() && voter.ID == last.From {
			id = voter.ID
		}
	}
	return id
}

// evidenceAfter counts the time between two observations only as far as both agree.
func (c claim) evidenceAfter(step time.Duration, next claim) float64 {
	if c.why == "" || next.why == "" {
		return max(0, c.evidence-step.Seconds()/fading.Seconds())
	}
	haste := max(1, min(c.gain, next.gain).Seconds()/patientGain.Seconds())
	return c.evidence + step.Seconds()/max(patienceMax.Seconds()/haste, patienceMin.Seconds())
}

// claimOf compares a voter with the leader.
func (v *View) claimOf(voter Voter, last Move) (c claim) {
	report := v.Reports[voter.ID]
	own, leaders := v.CommitTime(voter.ID), v.CommitTime(v.Leader)
	if !voter.CaughtUp || report.Unfit || own == never || leaders == never {
		return claim{}
	}
	switch lead := v.priority(voter.ID) - v.priority(v.Leader); {
	case lead >= 0 && clearlyBetter(own, leaders):
		c = claim{why: Faster, gain: leaders - own}
		if last.onTrial() {
			c.why = Undone
			if c.gain >= urgentGain {
				c.why = UndoneUrgently
			}
		}
	case lead > 0:
		c = claim{why: Preferred}
	}
	if last.backsOff(c.why, c.gain) || c.gain < urgentGain && (report.Stalled || v.strands(voter.ID)) {
		return claim{}
	}
	return c
}

// Congested reports whether the leader's links put leases at risk, whereas a voter would commit
// promptly without it.
func (v *View) Congested(id string) bool {
	rest := *v
	rest.Reports = maps.Clone(v.Reports)
	rest.Reports[v.Leader] = LatencyReport{Write: latencyMax} // no quorum should count on it
	own := v.CommitTime(v.Leader)
	return own-v.commitTime(v.Leader, false) >= urgentGain && own-rest.CommitTime(id) >= urgentGain
}

// strands reports whether a voter lacks a link that the leader has. If it led, the node at the
// other end would have no leader, and its embedded clients would lose their locks.
func (v *View) strands(id string) bool {
	for _, other := range v.Voters {
		_, before := v.Reports.Between(v.Leader, other.ID)
		_, after := v.Reports.Between(id, other.ID)
		if other.ID != id && before && !after {
			return true
		}
	}
	return false
}
