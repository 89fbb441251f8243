package autopilot

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// A stall is not an absence. A replica that was present when another began to leave remains its
// successor until it says that it is leaving too. While there is one, the last voter does not end
// the cluster (A6), and a member that is still needed waits for as long as its caller allows.

const (
	// patienceMax is how long a leaving voter waits for a newcomer to become ready, in intervals.
	patienceMax = 3 * stableAfter
	// leaveAloneFor is how long a member tries to leave without a successor. It fits in the 30 s
	// that Kubernetes, ECS and systemd allow after SIGTERM.
	leaveAloneFor = 20 * time.Second
	// leaveFor is how long a member tries to leave if its caller sets no deadline.
	leaveFor = time.Minute
	// successorsMax bounds ReplicaReport.Successors.
	successorsMax = 8
)

// A Successor is a replica that stays, and could apply the log, even if it is not sound now. It
// remains the same one if it starts over.
type Successor struct {
	ID     string        `json:"id"`
	Silent time.Duration `json:"silent_ns"`
}

// Leave announces that this replica will exit for good within a time.
func (s *State) Leave(within time.Duration) {
	s.leaving, s.leavingSince = LeavingSoon, s.now
	s.hurriesAt = s.now + min(within/2, patienceMax*s.Interval)
	s.aloneSince, s.leavesBy = s.now, s.now+within
	clear(s.called)
}

// advanceLeave is the part of Advance that concerns leaving.
func (s *State) advanceLeave() {
	if s.leaving == staying {
		//fault:own-stall-loses-the-successor !s.within(s.awake, deadAfter) -> true
		if !s.within(s.awake, deadAfter) {
			s.presentSince = s.now - deadAfter*s.Interval
		}
		return
	}
	if s.now >= s.hurriesAt {
		s.leaving = LeavingNow
	}
	//fault:needed-voter-leaves-by-a-timer false
	if len(s.successors()) > 0 {
		s.aloneSince = s.now
	}
}

// successors returns a few of this replica's successors. Spares report only to the leader, so its
// word counts too, even after it has handed over.
func (s *State) successors() (all []Successor) {
	heard := make(map[string]time.Duration)
	//fault:new-leader-knows-no-successor false
	if c := s.informant; c != nil {
		for _, known := range c.Successors {
			heard[known.ID] = c.at - known.Silent
		}
	}
	delete(heard, s.Self.ID)
	oldestFirst := func(a, b *contact) int { return cmp.Compare(a.at, b.at) } // a replica can have moved
	for _, c := range slices.SortedFunc(maps.Values(s.contacts), oldestFirst) {
		switch {
		case c.Leaving != staying || c.Level < max(s.facts.Level, s.OldestLevel),
			c.Cluster.Known() && c.Cluster != s.cluster:
			delete(heard, c.ID)
		case c.at >= s.rosterCame: // otherwise the leader has known better
			heard[c.ID] = c.at
		}
	}
	for _, id := range slices.Sorted(maps.Keys(heard)) {
		//fault:stalled-successor-is-absent heard[id] >= s.presentSince -> s.within(heard[id], freshFor)
		if heard[id] >= s.presentSince && len(all) < successorsMax {
			all = append(all, Successor{id, s.now - heard[id]})
		}
	}
	return all
}

// isForsaken reports whether this replica is the last voter, has little time left, and hears from
// no successor. It might be killed before one returns, so its holders must stop.
func (s *State) isForsaken() bool {
	responds := func(next Successor) bool { return next.Silent <= freshFor*s.Interval }
	return s.leaving == LeavingNow && countVoters(s.facts.Members) == 1 && !slices.ContainsFunc(s.successors(), responds)
}

// timeToLeave returns how much longer a leaving replica waits to be released.
func (s *State) timeToLeave() time.Duration {
	return min(s.leavesBy, s.aloneSince+leaveAloneFor) - s.now
}

// awaitsHolders reports whether the last replica has time left for its wind-down. A quarter is for
// the end itself, or for a successor that comes late.
func (s *State) awaitsHolders() bool { return s.now-s.aloneSince < 3*s.timeToLeave() }

// Farewell returns where a replica that has left says so: at every member, because any might lead
// next, and would wait for it.
func (s *State) Farewell() []string {
	all := append(s.hints(), s.leader)
	for _, m := range s.members() {
		//fault:farewell-only-to-the-leader skip
		all = append(all, m.Address)
	}
	return slices.DeleteFunc(all, func(address string) bool { return address == "" || s.owns(address) })
}

// Stop announces that this replica is about to exit, but remains a member.
func (s *State) Stop() {
	s.stopping = true
	clear(s.called)
}

// liveMembers returns where a replica that stops says so. Any of them might lead next, and would
// take it for crashed. Only a leader knows which of them are alive.
func (s *State) liveMembers() (addresses []string) {
	for _, m := range s.members() {
		if (m.Alive || !s.hasLeader()) && m.Ref != s.Self {
			addresses = append(addresses, m.Address)
		}
	}
	return addresses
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
