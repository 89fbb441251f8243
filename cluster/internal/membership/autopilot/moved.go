package autopilot

import (
	"fmt"
	"time"
)

// A member's default directory turns up at a new address when its container restarts, or when
// a disk image has copied it. A copy would give the member a second vote, or bring back a cluster
// of the past. So the replica is unconfirmed, and takes no part in Raft, until it knows that the
// fleet needs the directory:
//
//   - D1. It sets the directory aside if another replica has the same one, or leads any cluster.
//   - D2. It resumes once the view includes itself and has settled, every other address in it
//     responds, and none of them has a leader.
//
// Without a leader it waits for a silent address until an operator says that it is dead, as forming
// does. That address does not wait for it in turn: an unconfirmed replica responds to calls, and
// becomes ready. It reports its cluster, so that no empty one forms meanwhile, and a recovery keeps
// its log. But no replica takes it for the member, or learns of a cluster from it.

// A twin is another process with this replica's data directory.
type twin struct {
	address     string        // "" if none has been found
	first, last time.Duration // when calls have found it, without a gap
}

// FoundCopy records that a call to an address has found a twin.
func (s *State) FoundCopy(address string) {
	if s.twin.address == "" || !s.within(s.twin.last, freshFor) {
		s.twin.first = s.now
	}
	s.twin.address, s.twin.last = address, s.now
}

// otherLeader returns the report of a leader that continues this replica's cluster without it, or
// nil. If both lead, one of them runs on an old image at its old address, which looks like a
// restart.
func (s *State) otherLeader() *contact {
	for _, c := range s.contacts {
		if c.Roster == nil || c.Cluster != s.cluster || !s.within(c.at, freshFor) {
			continue
		}
		// A predecessor's last roster can lack a replica that has just joined, but no other.
		//fault:old-image-grants-at-first true
		if !s.Resumed && (s.term == nil || c.at-s.term.began <= freshFor*s.Interval) {
			continue
		}
		//fault:old-image-leads false
		if _, isMember := find(c.Roster.Members, s.Self); !isMember {
			return c
		}
	}
	return nil
}

// isDuplicate reports whether this leader must not grant because of duplication. Nothing proves
// which of two histories is the real one, so neither is given up. At most one grants: a leader that
// was running before the other one booted, and has more voters.
func (s *State) isDuplicate() bool {
	voters := countVoters(s.facts.Members)
	if other := s.otherLeader(); other != nil {
		// The margin covers the report's delay, so that both cannot take themselves for the older.
		wasFirst := other.at-other.Uptime > freshFor*s.Interval
		//fault:larger-image-grants false
		if !wasFirst {
			return true
		}
		return voters <= countVoters(other.Roster.Members)
	}
	return voters == 1 && s.duplication() != ""
}

// duplication describes another leader, or a twin that does not set its directory aside, or returns
// "". The twin might have resumed while this replica was down. Other voters would refuse one of the
// two, but an only voter has to notice that itself.
func (s *State) duplication() string {
	if other := s.otherLeader(); other != nil && s.term != nil { // otherwise it was merely removed
		return fmt.Sprintf("this cluster has a second leader, at %s: one side runs on old copies of data directories; "+
			"stop its replicas, and delete those", other.Address)
	}
	if t := &s.twin; t.last-t.first < s.Interval || !s.within(t.last, freshFor) {
		return ""
	}
	return fmt.Sprintf("two replicas run on copies of one data directory: stop this one or the one at %s, and delete "+
		"its directory", s.twin.address)
}

// doubt says why D2 does not hold, or returns "".
func (s *State) doubt() string {
	//fault:moved-directory-unchecked true
	if s.Alone {
		return ""
	}
	if why := s.viewObstacle(); why != "" {
		return why
	}
	for _, address := range s.others() {
		switch c := s.contacts[address]; {
		//fault:moved-voters-wait-for-the-dead false
		case s.isDismissed(address):
		case c == nil || !s.within(c.asked, freshFor):
			return s.awaitingAddress(address)
		//fault:copy-resumes-next-to-a-leader false
		case c.Cluster.Known() && !c.Leaderless:
			return fmt.Sprintf("replica %s has a leader, which has not responded", c.ID)
		}
	}
	if s.viewAge() < settleFor*s.Interval {
		return "waiting a few seconds for a leader to announce itself"
	}
	return ""
}

// CheckMove returns what an unconfirmed replica must do now: resume, set its directory aside for
// the reason given, or neither.
func (s *State) CheckMove() (resume bool, setAside error) {
	if !s.Unconfirmed {
		return false, nil
	}
	//fault:copy-not-set-aside false
	if s.twin.address != "" {
		return false, fmt.Errorf("it is a copy: the replica at %s has the same directory", s.twin.address)
	}
	for _, c := range s.contacts {
		// At first, the leader's quorum can still include the process that this one succeeds.
		//fault:own-vote-proves-quorum false
		if c.asked < (freshFor+1)*s.Interval {
			continue
		}
		//fault:moved-directory-unchecked false
		if c.Roster != nil && s.within(c.at, freshFor) {
			return false, fmt.Errorf("it was last used at another address, and the fleet works without it: "+
				"replica %s leads", c.ID)
		}
	}
	return s.doubt() == "", nil
}

// awaitingConfirmation explains the wait of an unconfirmed replica.
func (s *State) awaitingConfirmation() string {
	text := fmt.Sprintf("this member of cluster %s has a new address, and checks that its data directory is not a copy",
		s.cluster)
	if doubt := s.doubt(); doubt != "" {
		text += ": " + doubt
	}
	return text
}
