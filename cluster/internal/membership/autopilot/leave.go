package autopilot

import (
	"slices"
	"time"
)

// patienceMax is how long a leaving voter waits for a newcomer to become ready, in intervals.
const patienceMax = 3 * stableAfter

// Leave announces that this replica will exit for good within a time.
func (s *State) Leave(within time.Duration) {
	s.leaving, s.leavingSince = LeavingSoon, s.now
	s.hurriesAt = s.now + min(within/2, patienceMax*s.Interval)
	s.endsAt = s.now + within/4*3 // the rest is for the end itself, or for a successor that comes late
	clear(s.called)
}

// Stop announces that this replica is about to exit, but remains a member.
func (s *State) Stop() {
	s.stopping = true
	clear(s.called)
}

// isExiting reports whether this replica has little time to hand over its vote.
func (s *State) isExiting() bool { return s.leaving != staying || s.stopping }

// Released reports whether a leaving replica can exit without taking a vote with it.
func (s *State) Released() bool {
	if !s.cluster.Known() || !s.isMember() {
		// With a kept log, it waits only for a known successor: none could form meanwhile.
		return !s.facts.Founding && (!s.needsDirectory() || !s.cluster.Known())
	}
	roster := s.Attached()
	if roster == nil || s.isVoter() {
		return false
	}
	listed, _ := find(roster.Members, s.Self)
	if listed.Voter {
		return false
	}
	// Until the leader knows that this replica is leaving, it might be promoting it.
	//
	//fault:leaves-without-consent true
	return listed.Leaving != staying
}

// HandedOver reports whether a stopping replica has no vote, or no replica could take it. Only a
// roster that shows the stop says that, for a standby too: the leader plans from the same view.
func (s *State) HandedOver() bool {
	if !s.isMember() || !s.within(s.leaderAt, 1) {
		return true
	}
	roster := s.Attached()
	if roster == nil {
		return false
	}
	own, isMember := find(roster.Members, s.Self)
	//fault:stop-without-consent false
	if isMember && own.Unsound == "" {
		return false
	}
	successor := func(m Replica) bool { return !m.Voter && remains(m) }
	return !own.Voter || !isChanging(roster.Members) && !slices.ContainsFunc(roster.Members, successor)
}

// Stopped records that a stopping replica waits no longer. If it leads, it begins no more changes:
// a promotion would leave an even number of voters, one of them gone.
func (s *State) Stopped() { s.stopped = true }

// isChanging reports whether the number of voters is even, as it is between two steps.
func isChanging(members []Replica) bool { return countVoters(members)%2 == 0 }
