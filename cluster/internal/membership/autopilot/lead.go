package autopilot

import (
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/membership/planner"
)

// A term is what a replica keeps while it leads.
type term struct {
	began    time.Duration
	aliveAt  map[member.Ref]time.Duration // when each member was last alive, or was added
	failedAt map[member.Ref]time.Duration // when a step last failed on a candidate
	prevails map[member.ClusterID]bool    // over each younger rival, once that is decided
	roster   *Roster                      // nil until the first Plan
}

func (s *State) updateTerm() {
	s.Established = s.Established || len(s.facts.Members) > 1 // see Plan
	if !s.facts.Leads || !s.cluster.Known() {
		s.term = nil
		return
	}
	if s.term == nil {
		s.term = &term{
			began:   s.now,
			aliveAt: s.inheritedSilences(), failedAt: make(map[member.Ref]time.Duration),
			prevails: make(map[member.ClusterID]bool),
		}
	}
	before := s.term.aliveAt
	s.term.aliveAt = make(map[member.Ref]time.Duration, len(s.facts.Members))
	for _, m := range s.facts.Members {
		at, known := before[m.Ref]
		if m.Alive || !known {
			at = s.now
		}
		s.term.aliveAt[m.Ref] = at
	}
	s.Established = s.Established || s.knowing() >= s.MinReplicas
}

// knowing returns how many replicas know of this leader's cluster.
func (s *State) knowing() int {
	n := 1
	for _, c := range s.reporting() {
		if c.Cluster.Known() {
			n++
		}
	}
	return n
}

// hasQuorum reports whether this leader is in contact with a quorum of its voters.
func (s *State) hasQuorum() bool {
	lead := 0
	for _, m := range s.facts.Members {
		switch {
		case m.Voter && m.Alive:
			lead++
		case m.Voter:
			lead--
		}
	}
	return lead > 0
}

// reporting returns the latest reports of the other replicas of this cluster: the members', and the
// fresh ones of the rest.
func (s *State) reporting() map[member.Ref]*contact {
	all := make(map[member.Ref]*contact)
	for _, c := range s.contacts {
		ours := c.Cluster == s.cluster || !c.Cluster.Known() // a newcomer learns of it from the reply
		counts := ours && !c.Unconfirmed && (s.within(c.at, freshFor) || s.inConfiguration(c.Ref))
		if other := all[c.Ref]; counts && (other == nil || c.at > other.at) {
			all[c.Ref] = c
		}
	}
	return all
}

// Plan publishes the roster, and returns the next step if there is one. Call it only on the leader,
// while the configuration in the facts is committed, and not while a step is in progress.
func (s *State) Plan() (_ planner.Step, ok bool) {
	if s.term == nil {
		return planner.Step{}, false
	}
	f := s.fleet()
	members := len(s.facts.Members)
	s.term.roster = &Roster{
		Members: f.replicas[:members], Spares: len(f.replicas) - members,
		Level: s.facts.Level, LongestLease: s.facts.LongestLease, Quiet: s.unknown.asOf(s.now).Quiet,
		Predecessors: s.facts.Predecessors, Suspended: s.Suspension().Reason, Problems: s.fleetProblems(f),
		Restoring: s.facts.Restoring,
	}
	if s.stopped && !isChanging(s.facts.Members) {
		return planner.Step{}, false
	}
	s.judge()
	if s.yieldsTo() != nil {
		f = f.dissolving()
	} else if !s.Established && s.leaving == staying {
		return planner.Step{}, false // the next leader would take the cluster for established
	}
	return f.next()
}

// StepFailed makes the planner prefer other replicas for a while.
func (s *State) StepFailed(step planner.Step) {
	if s.term == nil || step.Action != planner.Join {
		return
	}
	for who, at := range s.term.failedAt {
		if !s.within(at, deadAfter) {
			delete(s.term.failedAt, who)
		}
	}
	s.term.failedAt[member.Ref{ID: step.ID, Instance: step.Instance}] = s.now
}

// fleet returns the planner's input: the members, and then the spares.
func (s *State) fleet() *fleet {
	reports := s.reporting()
	f := &fleet{Goal: s.Goal, hasSuccessor: len(s.successors()) > 0}
	reports[s.Self] = &contact{ReplicaReport: s.Report(), at: s.now}
	//fault:plans-without-reports skip
	f.incomplete = s.within(s.term.began, freshFor) && !s.Alone
	for _, m := range s.facts.Members {
		if c := reports[m.Ref]; c != nil {
			s.describe(&m, c)
		} else { // the same fault can block its reports
			m.Unsound = s.starvation(m)
		}
		m.Silent = s.silence(m.Ref)
		m.Dead = !m.Alive && s.isDead(m)
		f.replicas = append(f.replicas, m)
		delete(reports, m.Ref)
	}
	for _, c := range reports {
		if !c.Member { // otherwise it was removed, and is about to start over
			spare := Replica{Ref: c.Ref, Address: c.Address, Spare: true, Alive: true}
			s.describe(&spare, c)
			f.replicas = append(f.replicas, spare)
		}
	}
	return f
}

// describe fills in what a replica has reported about itself.
func (s *State) describe(r *Replica, c *contact) {
	failedAt, failed := s.term.failedAt[r.Ref]
	r.Zone = c.Zone
	r.Leaving, r.LeavingFor = c.Leaving, c.LeavingFor
	r.Overdue = c.Leaving != staying && c.LeavingFor+s.now-c.at >= s.Interval ||
		c.Stopping && isChanging(s.facts.Members)
	//fault:unsound-replica-votes skip
	r.Unsound = s.unsound(&c.ReplicaReport, s.facts.Level, s.facts.Members)
	r.Full = c.Full
	r.Uptime = c.Uptime + s.now - c.at
	r.Stable = s.isStable(c)
	// A report from an earlier term would not show that the replica has since begun to leave.
	r.Eligible = c.at >= s.term.began && (!failed || !s.within(failedAt, deadAfter))
}

// isStable reports whether a replica has run for so long that it is not in a crash loop.
func (s *State) isStable(c *contact) bool {
	//fault:unstable-replica-promoted true
	return c.Uptime >= stableAfter*s.Interval
}

// dissolving returns a fleet in which every member is leaving, so that the planner ends the
// cluster.
func (f *fleet) dissolving() *fleet {
	all := &fleet{Goal: f.Goal}
	for _, r := range f.replicas {
		r.Leaving = LeavingNow
		all.replicas = append(all.replicas, r)
	}
	return all
}
