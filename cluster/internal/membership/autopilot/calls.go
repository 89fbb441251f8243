package autopilot

import (
	"slices"
	"time"
)

// If every replica called every other, a cold start of 200 would take 40,000 TLS handshakes. So
// only a few replicas call all the listed addresses, and the rest call a handful.

// leavingCalls is how often per interval a leaving replica asks whether it can exit.
const leavingCalls = 20

// isInAHurry reports whether this replica has just begun to exit. A handover that takes longer is
// short of CPU or waits for a replica, and frequent calls would only delay it.
func (s *State) isInAHurry() bool {
	return s.stopping || s.leaving != staying && s.within(s.leavingSince, stableAfter)
}

// Calls returns the addresses that are due to be called, and records them as called. random
// returns a number in [0, n).
func (s *State) Calls(random func(n int) int) (due []string) {
	period := s.Interval
	if s.isInAHurry() && s.hasLeader() {
		period /= leavingCalls
	}
	call := func(address string, period time.Duration) {
		at, before := s.called[address]
		if !before || s.now-at >= period {
			s.called[address] = s.now
			due = append(due, address)
		}
	}
	if s.leader != "" && !s.owns(s.leader) {
		call(s.leader, period)
	}
	others := slices.Concat(s.hints(), s.toGreet(), s.toReach(), s.toConfirm(), s.toAccountFor(), s.toSearch(random))
	for _, address := range others {
		if address != "" && !s.owns(address) {
			call(address, s.Interval)
		}
	}
	for _, address := range s.toCheck() {
		call(address, s.Interval/4)
	}
	return due
}

// toCheck returns the listed addresses that are this replica's only by its configuration, while it
// has no leader. If one leads to several replicas, some call will reach another.
func (s *State) toCheck() []string {
	//fault:shared-address-unnoticed true
	if s.hasLeader() || s.Alone {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(s.discovery.view), func(address string) bool {
		return s.ownership(address) != Advertised
	})
}

// toConfirm returns the whole view if that must respond for D2, or if a leader has found this
// replica before its own discovery has found any.
func (s *State) toConfirm() []string {
	if s.Unconfirmed || !s.discovery.proven && s.Attached() != nil && !s.within(s.attachedAt, freshFor) {
		return s.discovery.view
	}
	return nil
}

// toReach returns the addresses of the replicas that no leader has reached yet. A replica that can
// call might still be unreachable.
func (s *State) toReach() (addresses []string) {
	if s.term == nil {
		return nil
	}
	for _, c := range s.reporting() {
		if !c.Reached && s.isPresent(c) {
			addresses = append(addresses, c.Address)
		}
	}
	slices.Sort(addresses)
	return addresses
}

// Pause returns how long the replica can wait before its next Update and Calls, if nothing arrives.
func (s *State) Pause() time.Duration {
	at, called := s.called[s.leader]
	switch {
	case s.isInAHurry():
		return s.Interval / leavingCalls
	case s.term != nil:
		return s.Interval / 2
	case called && s.rosterAt >= at:
		return at + s.Interval - s.now
	}
	return s.Interval / 4
}

// hints returns the leaders that other replicas have named, if this replica needs them: it has no
// leader, or it leads and they belong to another cluster.
func (s *State) hints() (addresses []string) {
	if s.term == nil && s.Attached() != nil {
		return nil
	}
	for _, c := range s.contacts {
		if c.Leader != "" && s.within(c.at, freshFor) && (s.term == nil || c.Cluster != s.cluster) {
			addresses = append(addresses, c.Leader)
		}
	}
	slices.Sort(addresses)
	return addresses
}

// toGreet returns the listed addresses whose replicas might not know of this member's cluster (A1).
// They might not find it themselves: an old replica leaves DNS before it exits.
//
// Every member greets a new address. The leader also greets any address that does not report to it,
// because a new process can start at an old address. A new leader first lets the replicas find it,
// unless it is short of voters.
func (s *State) toGreet() (addresses []string) {
	//fault:newcomer-not-greeted true
	if !s.cluster.Known() || !s.isMember() {
		return nil
	}
	searches := s.term != nil && (!s.within(s.term.began, 1) || s.isShortOfVoters())
	for _, address := range s.discovery.view {
		c := s.contacts[address]
		appeared := s.discovery.listings[address].appeared
		switch {
		case s.within(appeared, forgetAfter) && (c == nil || c.at < appeared):
		case s.term != nil && c != nil && (c.Cluster != s.cluster || c.Roster != nil):
		case searches && (c == nil || !s.within(c.at, freshFor)):
		default:
			continue
		}
		addresses = append(addresses, address)
	}
	return addresses
}

// isShortOfVoters reports whether this leader has too few members that remain to fill every vote.
func (s *State) isShortOfVoters() bool {
	return s.term.roster != nil && (&fleet{replicas: s.term.roster.Members}).count(remains) < s.Voters
}

// toSearch returns where to look for a leader, or for the replicas to form a cluster with.
func (s *State) toSearch(random func(n int) int) (addresses []string) {
	// A leader that is late might have been replaced.
	if s.term != nil || s.now-s.rosterAt <= s.Interval*3/2 || s.facts.Leader != "" && s.isMember() {
		return nil
	}
	// Every spare searches after each leadership transfer, and each call is a TLS handshake that
	// competes with the election. The next leader is most likely a voter, so those come first.
	votersOnly := s.roster != nil && !s.isMember() && s.within(s.leaderAt, freshFor)
	for _, m := range s.members() {
		if m.Voter || !votersOnly {
			addresses = append(addresses, m.Address)
		}
	}
	listed := s.discovery.view
	switch {
	case len(listed) == 0 || votersOnly:
		return addresses
	case s.surveys():
		return append(addresses, listed...)
	}
	if _, recent := s.called[listed[0]]; !recent {
		addresses = append(addresses, listed[0], listed[random(len(listed))], listed[random(len(listed))])
	}
	return append(addresses, s.forming.proposerAddress)
}

// surveys reports whether this replica is one of the few that call every listed address while there
// is no leader: a member, one that keeps a log or is to end a lost cluster, or the surveyor.
func (s *State) surveys() bool {
	if s.cluster.Known() && s.within(s.leaderAt, 1) {
		return false // an election is in progress
	}
	return s.isMember() || s.kept().Exists() || s.claim.Lost.Known() || s.owns(s.surveyor())
}

// surveyor returns the lowest listed address that is not said to be dead, or else this replica's.
func (s *State) surveyor() string {
	for _, address := range s.discovery.view {
		if !slices.Contains(s.claim.Dead, address) {
			return address
		}
	}
	return s.Address
}

// Audience returns every address at which a replica might know of this replica's cluster.
func (s *State) Audience() []string {
	all := slices.Clone(s.discovery.view)
	for address := range s.contacts {
		all = append(all, address)
	}
	for _, m := range s.facts.Members {
		all = append(all, m.Address)
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), s.owns)
}
