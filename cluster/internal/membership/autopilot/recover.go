package autopilot

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// Without a quorum, replicas cannot tell a dead cluster from a partitioned one, so they wait for an
// operator, who has two remedies.
//
// The first is to declare the cluster lost. Each member then starts over, but keeps its log. The
// one with the best log forms the successor, and restores from that log.
//
// The second is to replace every replica twice. The first replacements learn of the cluster from
// its members. They are no members themselves, so they cannot pass that on: see learnCluster.

// withoutLog is what users lose with the last log of a cluster.
const withoutLog = "stored values and manual holds are gone, and a job's slot can run again"

// steadyFor, in intervals, outlasts the runs of a release that crashes.
const steadyFor = 60

// DeclareLost ends this replica's cluster on an operator's word that a quorum of its voters is
// permanently gone. quiet is how long its leases can last. The error says why that is implausible.
func (s *State) DeclareLost(quiet time.Duration) error {
	if !s.isLeaderless() {
		return fmt.Errorf("the cluster has had a leader within the last %v", deadAfter*s.Interval)
	}
	if s.roster != nil {
		quiet = max(quiet, s.roster.LongestLease)
	}
	s.End(member.Ending{Cluster: s.cluster, Token: s.facts.LastToken, Quiet: quiet, Lost: true})
	return nil
}

// kept returns the log that this replica keeps for a successor, or is about to, or zero.
func (s *State) kept() member.Log {
	if e, ended := s.endingOf(s.facts.Cluster); ended {
		return s.retirementAfter(e).After(s.Retired).Kept()
	}
	return s.Retired.Kept()
}

// needsDirectory reports whether a recovery might still need this replica's log. What the other
// survivors have is no reason to delete it, because they might be leaving too.
func (s *State) needsDirectory() bool { return s.kept().Exists() && !s.hasLeader() }

// updateKept gives up the kept log once the replica has caught up with a leader, or has had one for
// steadyFor. The successor's founder can crash before any other replica has its log.
func (s *State) updateKept() {
	if !s.within(s.leaderAt, freshFor) || s.roster == nil {
		s.unledAt = s.now
	}
	//fault:brief-leader-discards-log false
	if !s.facts.CaughtUp && s.within(s.unledAt, steadyFor) {
		return
	}
	if s.hasLeader() {
		s.Retired.LastTerm, s.Retired.LastIndex = 0, 0
	}
}

// quorumLoss explains why a known cluster has no leader.
func (s *State) quorumLoss() string {
	if !s.isLeaderless() {
		return fmt.Sprintf("looking for the leader of cluster %s", s.cluster)
	}
	return fmt.Sprintf("cluster %s has no leader, and has probably lost quorum: once its missing voters are known to be "+
		"dead, run lockd fleet recover, which keeps the best surviving log. Replacing every replica twice, on empty "+
		"directories, works too, but waits for no lease and keeps no log. Without a log, %s", s.cluster, withoutLog)
}
