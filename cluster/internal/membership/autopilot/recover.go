package autopilot

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// Without a quorum, replicas cannot tell a dead cluster from a partitioned one. RecoverAfter, R,
// asserts that discovery can: a replica that it no longer lists is dead. In case that is wrong:
//
//   - R1. A leader serves only for R/2 after discovery has listed a quorum of its voters.
//   - R2. No session's TTL exceeds R/2. The node enforces that.
//   - R3. A replica declares the cluster lost only if every address responds that was listed within
//     the last 3R/2, none has had a leader for R, and none has passed to another data directory.
//   - R4. No voter among them can be elected by them, which could happen at any moment.
//
// Suppose that the cluster renewed a lease at t. By R1, a quorum was listed after t - R/2, and one
// of its voters stored the renewal. By R3, either that voter responds, and t is R ago, or it left
// this replica's answers 3R/2 ago. If no cache is older than R/2, it left the leader's R ago, and t
// is R/2 ago. By R2, the lease has expired (A5).

// confirmedUntil implements R1.
func (s *State) confirmedUntil() time.Duration {
	//fault:unlisted-leader-serves true
	if s.RecoverAfter == 0 || s.Alone || !s.applies("a leader needs discovery") {
		return forever
	}
	return max(s.confirmed, s.quorumListedAt(s.facts.Members)) + s.RecoverAfter/2
}

// confirm keeps what R1 has allowed, while this replica knows the current voters. When they hand
// their votes to replicas that a cache does not list yet, the cluster then serves for another R/2.
// The proof holds with the change of voters in place of the renewal.
func (s *State) confirm() {
	if s.RecoverAfter > 0 && s.hasLeader() && s.applies("a confirmation outlasts its voters") {
		known := s.leaderAt - freshFor*s.Interval // they were still the voters then
		s.confirmed = max(s.confirmed, min(known, s.quorumListedAt(s.members())))
	}
}

// quorumListedAt returns when discovery last listed a quorum of the voters among members.
func (s *State) quorumListedAt(members []Replica) time.Duration {
	var listed []time.Duration
	lastListed := s.lastListed()
	for _, m := range members {
		if m.Voter {
			listed = append(listed, lastListed(m))
		}
	}
	if len(listed) == 0 {
		return never
	}
	slices.Sort(listed)
	return listed[(len(listed)-1)/2]
}

// departureWait returns how long a replica must have been unlisted for R3. One more interval covers
// the time between two lookups.
func (s *State) departureWait() time.Duration { return s.RecoverAfter*3/2 + s.Interval }

// checkLost implements R3 and R4.
func (s *State) checkLost() {
	d := &s.discovery
	if s.RecoverAfter == 0 || !s.cluster.Known() || s.now-s.leaderAt < s.RecoverAfter || !s.hasView() || !s.listsSelf() {
		return
	}
	wait := s.departureWait()
	if !s.applies("wait after a departure") {
		wait = s.Interval
	}
	if !s.applies("allow for stale answers") {
		wait = s.RecoverAfter
	}
	if s.now-d.unbroken < wait { // addresses can have come and gone in the meantime
		return
	}
	reports := []Report{s.Report()}
	for address, l := range d.listings {
		if s.owns(address) || s.now-l.last > wait {
			continue
		}
		c := s.contacts[address]
		if c == nil || !s.within(c.asked, freshFor) {
			return
		}
		// Its platform might restart the process until the fleet has recovered.
		known := max(c.Uptime, s.now-c.since)
		if !s.applies("count an address's answers") {
			known = c.Uptime
		}
		if known < s.RecoverAfter && s.applies("wait after an address is reused") {
			return
		}
		reports = append(reports, c.Report)
	}
	for _, r := range reports {
		// A spare that has just started has had no leader either, and it stores no renewal.
		recent := r.Leaderless == 0 || r.Member && r.Leaderless < s.RecoverAfter
		// That goes for another cluster's replicas too: two lost clusters must not wait for each
		// other.
		if r.Cluster.Known() && (recent || isElectable(&r, reports)) {
			return
		}
	}
	// R2 does not bind holds without a session, such as an etcd client's.
	quiet := s.longestLease()
	if quiet <= s.RecoverAfter/2 {
		quiet = 0
	}
	s.End(member.Ending{Cluster: s.cluster, Token: s.facts.LastToken, Quiet: quiet, Lost: true})
}

// longestLease returns the longest lease that the leader has last reported.
func (s *State) longestLease() time.Duration {
	if s.roster == nil {
		return 0
	}
	return max(0, s.roster.LongestLease)
}

// isElectable reports whether a quorum of a candidate's voters is present and would vote for it.
// Raft refuses a candidate whose log is behind the voter's (section 5.4.1 of the paper), so a stale
// configuration in which the survivors are a quorum does not prevent a recovery.
func isElectable(candidate *Report, present []Report) bool {
	votes := 0
	for _, voter := range candidate.Voters {
		grants := func(r Report) bool {
			ahead := cmp.Or(cmp.Compare(r.LastTerm, candidate.LastTerm), cmp.Compare(r.LastIndex, candidate.LastIndex))
			return r.Ref == voter && ahead <= 0
		}
		if slices.ContainsFunc(present, grants) {
			votes++
		}
	}
	return slices.Contains(candidate.Voters, candidate.Ref) && 2*votes > len(candidate.Voters)
}

// DeclareLost ends this replica's cluster on an operator's word that a quorum of its voters is
// permanently gone. quiet is how long its leases can last. The error says why that is implausible.
func (s *State) DeclareLost(quiet time.Duration) error {
	switch {
	case !s.cluster.Known():
		return fmt.Errorf("this replica knows of no cluster: %s", s.Waiting())
	case !s.isAdrift():
		return fmt.Errorf("the cluster has had a leader within the last %v", deadAfter*s.Interval)
	}
	s.End(member.Ending{Cluster: s.cluster, Token: s.facts.LastToken, Quiet: max(quiet, s.longestLease()), Lost: true})
	return nil
}

// Inherits reports whether a cluster that this replica forms must restore what it keeps.
func (s *State) Inherits() bool { return s.inherited() > 0 }

// quorumLoss explains why a known cluster has no leader.
func (s *State) quorumLoss() string {
	if !s.isAdrift() {
		return fmt.Sprintf("looking for the leader of cluster %s", s.cluster)
	}
	remedy := "if most of its voters are gone for good, run lockd fleet recover; " +
		"or, unless a replica has logged a bug, scale to zero, wait until all have exited, and scale up on empty disks"
	if s.RecoverAfter > 0 {
		remedy = fmt.Sprintf("a new one forms once discovery has listed only running replicas for %v", s.RecoverAfter*3/2)
	}
	return fmt.Sprintf("cluster %s has no leader, and has probably lost quorum: %s", s.cluster, remedy)
}
