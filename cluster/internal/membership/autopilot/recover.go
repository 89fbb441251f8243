package autopilot

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

// Without a leader, replicas cannot tell dead hosts from partitioned ones, so they wait for an
// operator's Claim. It ends their waits for the addresses that it names. If it also says that their
// cluster is lost, they end that once a successor could form. Each member then starts over, but
// keeps its log. The one with the best log forms the successor, and restores from that log.
//
// # Safety
//
// Invariant: a claim ends no cluster that has kept its quorum, and makes no replica give up its
// cluster without MinReplicas to replace it. It exempts only addresses that are silent.
//
// Assumptions:
//
//   - It is not used for a later outage. Enforced by [State.updateClaim]. Only the Ending that
//     it causes is stored.
//   - The voters that respond are no quorum. Enforced by lockd fleet recover, and by
//     [State.doubtOfLoss] if one returns meanwhile.
//   - A leader outranks the word that its cluster is lost. Enforced by [State.believes] and
//     [State.refuteLoss]. If a successor has already formed, the two are rivals: see rival.go.
//   - That successor knows the cluster's ID, and a member that restarts as they meet hears from
//     another within an interval. Left to the user: "Two clusters" in docs/reference/fleet.md.
//   - No cluster runs at the dead addresses. Left to the user: "After a restore" in
//     docs/reference/disasters.md.

// A Claim is an operator's word about a fleet that has no leader.
type Claim struct {
	Dead []string         // addresses
	Lost member.ClusterID // a quorum of its voters is gone for good; or zero
	// Quiet, Token and Clean are as in member.Ending. They apply even if no cluster is named,
	// because one might have run at the dead addresses.
	Quiet time.Duration
	Token api.Token
	Clean bool

	since, at time.Duration // when it was first made, and last repeated
}

// claimFor is how long a Claim lasts unless it is repeated.
const claimFor = 10 * time.Second

// withoutLog is what users lose with the last log of a cluster.
const withoutLog = "stored values and manual holds are gone, and a job's slot can run again"

// steadyFor, in intervals, outlasts the runs of a release that crashes, and any stall.
const steadyFor = 60

// Accept records or repeats a claim, and reports whether it is new. Only a repetition can end a
// cluster, so that an operator can interrupt the command.
func (s *State) Accept(c Claim) (isNew bool) {
	before := s.claim
	c.since, c.at = before.since, s.now
	//fault:repeated-claim-starts-over true
	if isNew = before.at == 0 || !slices.Equal(c.Dead, before.Dead); isNew {
		c.since = s.now
	}
	//fault:second-operator-shortens-the-wait false
	if before.at > 0 { // it might be another operator's
		c.Quiet, c.Token, c.Clean = max(c.Quiet, before.Quiet), max(c.Token, before.Token), c.Clean && before.Clean
	}
	s.claim = c
	if c.Lost.Known() && c.Lost == s.cluster && s.doubtOfLoss() == "" {
		token := max(c.Token, s.facts.LastToken)
		s.End(member.Ending{Cluster: c.Lost, Token: token, Quiet: c.Quiet, Lost: true, Clean: c.Clean})
	}
	return isNew
}

// updateClaim drops a claim that is no longer repeated, or needed.
func (s *State) updateClaim() {
	//fault:claim-outlasts-a-leader s.hasLeader() -> false
	//fault:claim-never-expires s.now-s.claim.at > claimFor -> false
	if s.hasLeader() || s.now-s.claim.at > claimFor {
		s.claim = Claim{}
	}
}

// isDismissed reports whether an operator has named an address as dead, and it has stayed silent
// for as long as a running replica needs to respond.
func (s *State) isDismissed(address string) bool {
	heard := max(s.claim.since, s.awake)
	//fault:dismissal-outlasts-a-response false
	if c := s.contacts[address]; c != nil {
		heard = max(heard, c.at)
	}
	return slices.Contains(s.claim.Dead, address) && !s.within(heard, settleFor) &&
		!isRejection(s.discovery.listings[address].failure)
}

// waivesMinimum reports whether one replica may form a cluster, because an operator has explained
// the absence of the others.
func (s *State) waivesMinimum() bool { return s.MinIsDefault && len(s.claim.Dead) > 0 }

// doubtOfLoss says why this replica does not end its cluster on an operator's word, or returns "".
func (s *State) doubtOfLoss() string {
	//fault:loss-without-a-successor false
	if why := cmp.Or(s.viewObstacle(), s.absence()); why != "" {
		return why
	}
	for _, address := range s.claim.Dead {
		//fault:loss-next-to-a-returned-voter false
		if c := s.contacts[address]; c != nil && c.Cluster == s.cluster && c.at > s.claim.since {
			return address + " is not dead: run lockd fleet recover again, without it"
		}
	}
	if !s.isLeaderless() || s.within(s.claim.since, settleFor) {
		return "waiting a few seconds for a leader to announce itself"
	}
	return ""
}

// believes reports whether this replica takes a report's word for an Ending. That its own cluster
// is lost, it believes only if it has no leader. The exception is dead hosts that have just
// returned to find a successor: it must not matter whether they have held an election first.
func (s *State) believes(r *ReplicaReport, e member.Ending) bool {
	//fault:claim-outranks-a-quorum true
	if !e.Lost || e.Cluster != s.cluster || s.isLeaderless() {
		return true
	}
	// The other members have an interval to say that the cluster has been running.
	//fault:restart-looks-like-a-return !s.within(s.awake, 1) -> true
	hasReturned := s.steady() <= deadAfter*s.Interval && !s.within(s.awake, 1)
	//fault:dead-hosts-elect-first false
	return hasReturned && r.Cluster.Known() && r.Cluster != s.cluster
}

// refuteLoss forgets that this replica's cluster was said to be lost, because its leader has a
// quorum. A kept log stays, in case that leader does not last.
func (s *State) refuteLoss() {
	s.endings = slices.DeleteFunc(s.endings, func(e ending) bool { return e.Cluster == s.cluster })
	s.Endings = slices.DeleteFunc(slices.Clone(s.Endings), func(e member.Ending) bool { return e.Cluster == s.cluster })
	//fault:restart-revives-the-claim skip
	s.Retired.Ended = s.Retired.Ended && s.Retired.Cluster != s.cluster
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

// keepers returns the addresses of the replicas that have a member's directory of this one's
// cluster.
func (s *State) keepers() (addresses []string) {
	if s.isMember() {
		addresses = append(addresses, s.Address)
	}
	for address, c := range s.contacts {
		if c.Member && c.Cluster == s.cluster && s.within(c.at, listingLag) {
			addresses = append(addresses, address)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(addresses)))
}

// quorumLoss explains why a known cluster has no leader.
func (s *State) quorumLoss() string {
	switch {
	case s.claim.Lost == s.cluster:
		return "recovering: " + cmp.Or(s.doubtOfLoss(), "waiting for the operator's command")
	case !s.isLeaderless():
		return fmt.Sprintf("looking for the leader of cluster %s", s.cluster)
	case s.AwaitBackup && len(s.keepers()) > 0:
		// The setting might be left over, so the advice that gives up the log comes last.
		return fmt.Sprintf("cluster %s has no leader: restart its missing voters, or see lockd fleet recover --dry-run. "+
			"No new cluster can await a backup while a replica has its directory (%s): to restore a later backup, "+
			"move all directories away", s.cluster, strings.Join(s.keepers(), ", "))
	}
	return fmt.Sprintf("cluster %s has no leader, and has probably lost quorum: restart its missing voters, "+
		"or see lockd fleet recover --dry-run", s.cluster)
}
