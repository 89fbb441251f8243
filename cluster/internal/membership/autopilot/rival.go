package autopilot

import (
	"bytes"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// When two clusters meet, their leaders call each other, and both stop granting (A4). One of them
// ends: see outranks. What that depends on changes, and each leader sees it at other times, so only
// the older cluster's leader decides.
//
//   - If the older cluster loses, it ends. Until it has, a successor can decide again.
//   - If it wins, its leader commits the younger one as a predecessor, and only then reports that.
//     Otherwise a successor could decide the opposite, and both clusters would end.
//
// A cluster ends only while the winner's leader proves a live quorum. The winner resumes once the
// Ending has told it which tokens to exceed and how long to wait. A cluster without a quorum cannot
// end, so its replicas join the other one individually.

// compareAge orders clusters from the oldest to the youngest: see member.NewClusterID.
func compareAge(a, b member.ClusterID) int { return bytes.Compare(a[:], b[:]) }

// rivals returns the fresh reports of other clusters' leaders, oldest cluster first.
func (s *State) rivals() (all []*ReplicaReport) {
	for _, c := range s.contacts {
		if c.Roster != nil && c.Cluster != s.cluster && s.cluster.Known() && s.within(c.at, freshFor) {
			all = append(all, &c.ReplicaReport)
		}
	}
	slices.SortFunc(all, func(a, b *ReplicaReport) int { return compareAge(a.Cluster, b.Cluster) })
	return all
}

// Rival returns the first of the rivals, or nil.
func (s *State) Rival() *ReplicaReport {
	if all := s.rivals(); len(all) > 0 {
		return all[0]
	}
	return nil
}

// reportedRival returns the rival that an operator should know of, or nil.
func (s *State) reportedRival() *member.Rival {
	rival := s.Rival()
	if rival == nil || s.Unconfirmed { // a copy has granted nothing
		return nil
	}
	return &member.Rival{Cluster: rival.Cluster, ID: rival.ID, Address: rival.Address}
}

// live returns how many replicas are in contact with the leader.
func (r *Roster) live() int {
	n := r.Spares
	for _, m := range r.Members {
		if m.Alive {
			n++
		}
	}
	return n
}

// judge decides, once in a term, whether this cluster prevails over each younger rival. It waits
// until every replica has had time to report.
func (s *State) judge() {
	for _, rival := range s.rivals() {
		_, decided := s.term.prevails[rival.Cluster]
		if !decided && compareAge(s.cluster, rival.Cluster) < 0 && !s.within(s.term.began, freshFor) {
			s.term.prevails[rival.Cluster] = s.outranks(rival)
		}
	}
}

// outranks reports whether this cluster is no smaller than a younger one. If that was to replace
// this one, the question is instead whether this one was really lost.
func (s *State) outranks(younger *ReplicaReport) bool {
	//fault:size-decides-after-a-recovery false
	if s.replaces(younger) {
		return s.steady() > time.Unix(0, int64(younger.Clock)).Sub(younger.Cluster.Created())
	}
	//fault:older-cluster-always-wins true
	return s.term.roster.live() >= younger.Roster.live()
}

// steady returns ReplicaReport.Steady.
func (s *State) steady() time.Duration { return max(0, s.now-s.steadyAt) }

// supersedes reports whether a list of predecessors includes a cluster.
func supersedes(predecessors []string, loser member.ClusterID) bool {
	return slices.Contains(predecessors, loser.String())
}

// Verdict returns a rival that this leader must commit as a predecessor, if there is one.
func (s *State) Verdict() (loser member.ClusterID, ok bool) {
	if s.successor.Known() {
		return member.ClusterID{}, false // it must stay, for the next leader to find
	}
	for _, rival := range s.rivals() {
		if s.term != nil && s.term.prevails[rival.Cluster] && !supersedes(s.facts.Predecessors, rival.Cluster) {
			return rival.Cluster, true
		}
	}
	return member.ClusterID{}, false
}

// yieldsTo returns the report of the cluster in whose favor this leader's must end, or nil.
func (s *State) yieldsTo() *ReplicaReport {
	//fault:new-leader-yields false
	if s.within(s.term.began, freshFor) {
		return nil // the winner might not have heard of this leader yet, and still grant
	}
	for _, rival := range s.rivals() {
		isOlder := compareAge(rival.Cluster, s.cluster) < 0
		if isOlder && supersedes(rival.Roster.Predecessors, s.cluster) {
			return rival
		}
		//fault:verdict-is-forgotten false
		if supersedes(s.facts.Predecessors, rival.Cluster) {
			continue
		}
		if prevails, decided := s.term.prevails[rival.Cluster]; decided && !prevails {
			return rival
		}
	}
	return nil
}
