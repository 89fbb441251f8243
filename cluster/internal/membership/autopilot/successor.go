package autopilot

import (
	"context"
	"slices"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// A cluster can outlive its own successor. Two hosts of three freeze, with a worker that holds a
// lock. An operator takes them for dead, and another client holds that lock in the recovered
// cluster. The hosts thaw, with a quorum and the worker's session. A renewal would now revive its
// grant (C2 in docs/internals/leases.md).
//
// So after an outage, a leader renews nothing until it has looked for a successor (C3). If it
// finds one that might have granted a lock, it winds its cluster down, which tells every holder
// that its grant is lost (C4). It stays suspended, but machine time runs, so every session expires.
// Only then does it commit a verdict. A takeover ends the wind-down.
//
// # Safety
//
// Invariant: no grant of a session becomes valid again once a successor has granted a lock (A9).
//
// Assumptions:
//
//   - A successor grants only after its predecessor has had no leader for deadAfter. Enforced by
//     [State.doubtOfLoss], unless a partition hides that leader.
//   - After such an outage, or a restart, no leader renews before it has looked. Enforced by
//     [State.isLooking], and by [Pilot.Suspended] until a thawed process has noticed its pause. A
//     follower relies on a leader that has served since, by [State.currentRoster].
//   - A later leader revives nothing either. Enforced by fsm/wind_down.go, whose loss events are in
//     the log. Until then the successor is its rival too, because [State.Verdict] waits.
//   - No lock is handed over under a valid local lease. Enforced by fsm/expiry.go, because sessions
//     end only by their TTLs.
//   - The leader hears from a member of the successor within settleFor, and no partition has hidden
//     it. Left to the user: "A cluster that was declared lost" in docs/reference/disasters.md.

// replaces reports whether a report is from a cluster that was formed to replace this replica's.
func (s *State) replaces(r *ReplicaReport) bool {
	claimsLoss := func(e member.Ending) bool { return e.Cluster == s.cluster && e.Lost }
	return s.cluster.Known() && compareAge(s.cluster, r.Cluster) < 0 &&
		(r.Roster != nil && supersedes(r.Roster.Predecessors, s.cluster) || slices.ContainsFunc(r.Endings, claimsLoss))
}

// isUnused returns ReplicaReport.Unused.
func (s *State) isUnused() bool { return s.facts.InGrace || s.now < s.unknown.quietUntil }

// noteSuccessor records a successor that might have granted a lock. A member without a leader is
// evidence too, because it might soon join this cluster, and leave no trace of its own. But it
// counts only once, or one stray replica could keep ending sessions.
func (s *State) noteSuccessor(r *ReplicaReport) {
	//fault:successor-is-ignored false
	//fault:unused-successor-ends-sessions !r.Unused -> true
	if s.replaces(r) && !r.Unused && (r.Roster != nil || r.Member && r.Cluster != s.outlived) {
		s.successor = r.Cluster
	}
	if r.Cluster == s.cluster && r.Roster != nil && r.Roster.Suspended == "" && s.term == nil {
		s.successor = member.ClusterID{} // the leader has dealt with it, or will hear of it itself
	}
}

// isLooking reports whether this replica is still looking for a successor after an outage.
func (s *State) isLooking() bool {
	//fault:returned-cluster-renews-at-once true
	if s.Alone || s.now >= s.returnedAt+settleFor*s.Interval {
		return false
	}
	isStale := func(address string) bool { return s.discovery.listings[address].last < s.returnedAt }
	return len(s.discovery.view) == 0 || slices.ContainsFunc(s.discovery.view, isStale) || len(s.unaccounted()) > 0
}

// noteServingLeader ends a follower's search once its leader has replied that it serves, and so has
// looked, or has had no outage. Otherwise a replica that was elected just after its restart would
// wait for a reply from its dead predecessor.
func (s *State) noteServingLeader(c *contact) {
	if s.term == nil && c.asked >= s.returnedAt && c.Cluster == s.cluster && c.Roster != nil && c.Roster.Suspended == "" {
		s.returnedAt = never
	}
}

// currentRoster returns the leader's last roster, with its suspension as of now. The roster can be
// from before a pause.
func (s *State) currentRoster() *Roster {
	if s.term.roster == nil {
		return nil
	}
	roster := *s.term.roster
	//fault:thawed-leader-claims-to-serve skip
	roster.Suspended = s.Suspension().Reason
	return &roster
}

// unaccounted returns the members and listed addresses that have not said since the outage that
// they are in this cluster. Only a reply counts, because a call can have waited out a pause.
func (s *State) unaccounted() []string {
	all := slices.Clone(s.discovery.view)
	for _, m := range s.facts.Members {
		all = append(all, m.Address)
	}
	return slices.DeleteFunc(all, func(address string) bool {
		c := s.contacts[address]
		return s.owns(address) || c != nil && c.asked >= s.returnedAt && c.Cluster == s.cluster
	})
}

// toAccountFor returns where a leader looks for a successor.
func (s *State) toAccountFor() []string {
	if s.term == nil || !s.isLooking() {
		return nil
	}
	return s.unaccounted()
}

// outlive is the leader's part: it ends the sessions that a successor has outdated, and resumes
// granting once nothing else suspends it.
func (p *Pilot) outlive(ctx context.Context) error {
	var successor member.ClusterID
	var leaving bool
	p.with(func(s *State) { successor, leaving = s.successor, s.leaving != staying })
	if !successor.Known() {
		//fault:wind-down-never-ends false
		if !leaving && p.node.Facts().WindsDown && !p.Suspended() {
			p.node.TakeOver()
		}
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, p.limit(stepTimeout))
	defer cancel()
	if _, err := p.node.WindDown(ctx); err != nil {
		return err
	}
	//fault:outdated-sessions-stay true
	if p.node.Sessions() == 0 {
		p.with(func(s *State) { s.successor, s.outlived = member.ClusterID{}, successor })
	}
	return nil
}
