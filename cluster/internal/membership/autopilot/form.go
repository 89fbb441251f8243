package autopilot

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
)

// Joining is always safe. Forming is not: a second cluster would grant the same locks. A replica
// forms a cluster only if all of this holds (A1):
//
//   - F1. The view includes the replica itself, and no address that leads to several replicas. An
//     answer that omits a running replica can omit a whole cluster.
//   - F2. Every address in the view responds, unless an operator says that it is dead: see
//     recover.go.
//   - F3. No replica that has responded or called knows of a cluster.
//   - F4. The view has not grown, and each replica has been running, for long enough that a
//     cluster would have reached them.
//   - F5. There are at least MinReplicas, unless an operator waives its default: see recover.go.
//   - F6. Each of them has promised itself to this replica alone. Two replicas with different views
//     that overlap then cannot both proceed.
//
// A promise is a lease, which each call of the proposer renews. If the proposer dies, the others
// start over. If it has formed a cluster and is cut off before they learn of it, it either is still
// listed, and F2 stops them, or can neither be discovered nor reach them. Even then it grants
// nothing until MinReplicas know of its cluster: see Suspension.
//
// All replicas of an earlier cluster might have crashed, just before these started. So a new one
// first waits for leases, unless it knows that its predecessor has left no holder behind.

// forming is a replica's part in the forming of a cluster.
type forming struct {
	proposing       bool
	proposingSince  time.Duration
	decided         bool       // the node is forming the cluster, and its facts do not show that yet
	proposer        member.Ref // has this replica's promise
	proposerAddress string
	renewed         time.Duration // when it last asked for the promise
}

// promised returns the replica that has this one's promise, or zero.
func (s *State) promised() member.Ref {
	if !s.within(s.forming.renewed, settleFor) {
		return member.Ref{}
	}
	return s.forming.proposer
}

// considerPromise gives or renews a promise if a report asks for one.
func (s *State) considerPromise(r *ReplicaReport) {
	if !r.Proposing || s.cluster.Known() || s.facts.Cluster.Known() || s.leaving != staying {
		return
	}
	if s.forming.decided || s.forming.proposing && !s.ranksBelow(r) {
		return
	}
	if to := s.promised(); to == r.Ref || to == (member.Ref{}) {
		s.forming = forming{proposer: r.Ref, proposerAddress: r.Address, renewed: s.now}
	}
}

// ranksBelow reports whether another replica should form the cluster rather than this one: it has
// a better log of a lost cluster, or an equal one and a lower address.
func (s *State) ranksBelow(r *ReplicaReport) bool {
	if order := r.Kept.Compare(s.kept()); order != 0 {
		return order > 0
	}
	return r.Proposing && r.Address < s.Address
}

// updateProposal starts or stops asking for promises.
func (s *State) updateProposal() {
	before := s.forming.proposing
	s.forming.proposing = !s.cluster.Known() && s.surveys() && s.promised() == (member.Ref{}) && s.obstacle() == ""
	if s.forming.proposing && !before {
		s.forming.proposingSince = s.now
		clear(s.called)
	}
}

// MayForm reports whether this replica should form a cluster now, and if so at which feature
// level. The replica then makes no more promises.
func (s *State) MayForm() (level api.Level, ok bool) {
	if !s.forming.proposing || s.obstacle() != "" {
		return 0, false
	}
	level = s.Level
	for _, address := range s.others() {
		c := s.contacts[address]
		if c == nil || s.isDismissed(address) {
			continue // only without F2
		}
		// The promise lasts for settleFor after the call arrived, if that call asked for it.
		//fault:unrenewed-promise-counts false
		//fault:forms-without-promises false
		if c.asked < s.forming.proposingSince {
			return 0, false
		}
		//fault:forms-without-promises false
		if c.promised != s.Self || !s.within(c.asked, freshFor) {
			return 0, false
		}
		level = min(level, max(c.Level, s.OldestLevel)) // an outdated replica could not join anyway
	}
	//fault:promise-while-forming skip
	s.forming.decided = true
	s.Established = s.Established || s.waivesMinimum() // the claim ends once there is a leader
	s.awaitUnknownLeases()
	//fault:recovery-takes-the-builds-level false
	if kept := s.kept(); kept.Exists() {
		level = kept.Level
	}
	return level, true
}

// awaitUnknownLeases begins the wait of a cluster that this replica is about to form.
func (s *State) awaitUnknownLeases() {
	clean := s.claim.Clean || s.followsCleanEnd()
	s.Retired.Clean = clean // for the restore
	wait := &s.unknown      // an earlier one can still be running
	wait.Token = max(wait.Token, s.claim.Token)
	//fault:recovery-skips-the-wait skip
	wait.quietUntil = max(wait.quietUntil, s.claim.since+s.claim.Quiet)
	// Without other replicas, only this directory's own cluster can have left holders behind.
	//fault:lone-replica-outruns-its-workers !s.Last.Known() -> true
	isFirst := s.Alone && !s.Last.Known()
	//fault:new-cluster-grants-at-once false
	if !clean && !isFirst {
		wait.quietUntil = max(wait.quietUntil, s.BootstrapWait)
	}
}

// awaitsBackup reports whether the cluster that this replica forms is to await a backup. One
// replica's word is enough: a cluster that has granted a lock can no longer be restored.
func (s *State) awaitsBackup() bool {
	return s.AwaitBackup || slices.ContainsFunc(s.others(), func(address string) bool {
		c := s.contacts[address]
		//fault:founder-decides-on-the-backup c.AwaitBackup -> false
		return c != nil && c.AwaitBackup
	})
}

// followsCleanEnd reports whether the last cluster has left no holder behind. A replica that knows
// nothing of that cluster might come from a later one.
func (s *State) followsCleanEnd() bool {
	last, _ := s.endingOf(s.Last)
	//fault:earlier-end-counts-as-clean true
	return last.Clean && !slices.ContainsFunc(s.others(), func(address string) bool {
		c := s.contacts[address]
		return !last.Lost && (c == nil || c.Last != s.Last)
	})
}

// obstacle returns why this replica must not form a cluster, as a phrase for an operator, or "".
// That is tooOld, or one of F1 to F5 that does not hold.
func (s *State) obstacle() string {
	if s.leaving != staying || s.facts.Cluster.Known() {
		return "this replica is leaving, or starting over"
	}
	if why := s.tooOld(); why != "" {
		return why
	}
	if s.Alone {
		return ""
	}
	//fault:unlisted-replica-forms false
	if why := s.viewObstacle(); why != "" {
		return why
	}
	for _, c := range s.contacts {
		knows := c.Cluster.Known() || c.Member
		switch {
		//fault:known-cluster-ignored false
		case knows && s.within(c.at, settleFor):
			return fmt.Sprintf("replica %s at %s knows of a cluster, whose leader has not responded", c.ID, c.Address)
		case s.within(c.at, freshFor) && s.ranksBelow(&c.ReplicaReport):
			return fmt.Sprintf("waiting for replica %s at %s to form the cluster", c.ID, c.Address)
		}
	}
	if why := s.absence(); why != "" {
		return why
	}
	settled := s.viewAge()
	for _, address := range s.others() {
		if c := s.contacts[address]; c != nil && !s.isDismissed(address) {
			settled = min(settled, c.Uptime)
		}
	}
	//fault:forms-before-settling false
	if settled < settleFor*s.Interval {
		return "waiting a few seconds for an existing cluster to announce itself"
	}
	return ""
}

// absence is obstacle for F2 and F5.
func (s *State) absence() string {
	replicas := map[member.Ref]bool{s.Self: true}
	for _, address := range s.others() {
		if c := s.contacts[address]; c != nil && s.within(c.at, freshFor) {
			replicas[c.Ref] = true
		} else if !s.isDismissed(address) {
			//fault:silent-address-ignored skip
			return s.awaitingAddress(address)
		}
	}
	//fault:forms-with-too-few false
	if len(replicas) < s.MinReplicas && !s.waivesMinimum() {
		return fmt.Sprintf("found %d of the %d replicas that are needed to form a cluster%s", len(replicas),
			s.MinReplicas, s.adviceIfLone())
	}
	return ""
}

// adviceIfLone ends the message of a replica that waits only because of the default MinReplicas.
func (s *State) adviceIfLone() string {
	if !s.MinIsDefault {
		return ""
	}
	return "; check that discovery lists the others, or if there are none, set MinReplicas: 1 (--bootstrap-expect 1)"
}

// awaitingAddress is obstacle for F2. At first it advises nothing, because replicas start in turn.
func (s *State) awaitingAddress(address string) string {
	why := s.discovery.silence(address)
	switch {
	case isRejection(s.discovery.listings[address].failure):
		return why
	case slices.Contains(s.claim.Dead, address):
		return "checking that " + address + " stays silent"
	case s.within(s.leaderAt, deadAfter):
		return why
	}
	return why + "; if that replica is known to be dead, run lockd fleet recover --dead " + usertext.Word(address)
}

// viewObstacle is obstacle for F1. It advises a change only once a cache is no explanation.
func (s *State) viewObstacle() string {
	d := &s.discovery
	advice := "a DNS cache can take 30 s to list a new replica"
	if s.now > listingLag*s.Interval {
		advice = "check that the name is right, and that it selects this replica"
	}
	switch sharing := s.sharing(); {
	case sharing != "":
		return sharing
	//fault:failed-lookup-is-a-view false
	case d.err != nil:
		return fmt.Sprintf("discovery failed: %v (%s)", d.err, advice)
	case !s.listedWithin(d.at, listedFor):
		return "waiting for discovery to respond"
	//fault:unlisted-self-accepted false
	case !s.listsSelf():
		return fmt.Sprintf("discovery does not list this replica's address, %s (%s)", s.Address, advice)
	}
	return ""
}

// Waiting explains why this replica has no leader, or returns "" if it has one.
func (s *State) Waiting() string {
	switch {
	case s.hasLeader():
		return ""
	case s.Unconfirmed:
		return s.awaitingConfirmation()
	case s.tooOld() != "":
		return s.tooOld()
	case s.cluster.Known():
		return s.quorumLoss()
	case !s.surveys() && s.viewObstacle() == "":
		for _, address := range s.others() {
			if s.discovery.listings[address].failure != nil {
				return "no cluster yet: " + s.awaitingAddress(address)
			}
		}
		return "no cluster yet: waiting for the replica at " + s.surveyor() + " to form one; its log says why it has not"
	}
	if why := s.obstacle(); why != "" {
		return "no cluster yet: " + why
	}
	return "no cluster yet: waiting for the other replicas' promises"
}
