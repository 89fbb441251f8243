package autopilot

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

// Without a leader, no replica can join, so a deployment would replace every replica that has the
// cluster's state with one that has none. The state therefore travels as a backup:
//
//   - H1. A replica that has the state and no leader hands a backup to an heir: a staying replica
//     without a log. It does so when it leaves. It also does so once it is adrift, because a pod in
//     a crash loop is deleted while it is down. It does not if another heir reports as much.
//   - H2. An heir stores the backup durably, knows of the cluster from then on, and has its state
//     for H1. Once the cluster is lost, the backup counts like a log that was set aside.
//   - H3. Without a leader, a replica with such a backup or log leaves only once a staying replica
//     reports as much. No cluster forms meanwhile.
//   - H4. A replica gives up such a backup or log once it has caught up with a leader, or has had
//     one for steadyFor. A quorum of pods in a crash loop elects one again and again, and the
//     replica that forms a successor can crash before any other has its log.

// steadyFor, in intervals, outlasts the runs of a release that crashes.
const steadyFor = 60

// An Offer describes the backup that a replica is about to hand over.
type Offer struct {
	Cluster   member.ClusterID `json:"cluster_id"`
	LastIndex api.Index        `json:"last_index"`
	Size      int              `json:"size"` // in bytes
}

// compare orders states by how recent they are. A successor has its predecessor's state, in a
// shorter log.
func (o Offer) compare(other Offer) int {
	if o.LastIndex > 0 && other.LastIndex > 0 && o.Cluster != other.Cluster {
		return compareAge(o.Cluster, other.Cluster)
	}
	return cmp.Compare(o.LastIndex, other.LastIndex)
}

// inheritance returns what a replica has reported to keep for a successor.
func (r *Report) inheritance() Offer { return Offer{Cluster: r.InheritedFrom, LastIndex: r.Inherited} }

// succession is what a replica keeps for H1 and H4.
type succession struct {
	due        time.Duration // no backup is handed over before this time
	failed     []string      // where that has failed since it last succeeded, in order
	leaderless time.Duration // when it was last without a leader for longer than an election
}

// kept returns the last index of the backup or the lost cluster's log that this replica keeps for a
// successor, or 0. It counts only while the replica knows of no other cluster.
func (s *State) kept() api.Index {
	r := &s.Retired
	if !r.Lost && !r.Backup || s.cluster.Known() && s.cluster != r.Cluster || s.endedForGood(r.Cluster) {
		return 0
	}
	return r.LastIndex
}

// endedForGood reports whether a cluster has ended without a successor that inherits its state.
func (s *State) endedForGood(cluster member.ClusterID) bool {
	e, ended := s.endingOf(cluster)
	return ended && !e.Lost
}

// inherited is Report.Inherited. It includes the log of a lost cluster that is not set aside yet.
func (s *State) inherited() api.Index {
	if e, _ := s.endingOf(s.facts.Cluster); e.Lost && !s.cluster.Known() {
		return s.estate().LastIndex
	}
	return s.kept()
}

func (s *State) inheritance() Offer {
	return Offer{Cluster: s.estate().Cluster, LastIndex: s.inherited()}
}

// estate returns the latest state that this replica has: its log, or what it keeps.
func (s *State) estate() Offer {
	if s.facts.LastIndex > s.kept() && !s.endedForGood(s.facts.Cluster) {
		return Offer{Cluster: s.facts.Cluster, LastIndex: s.facts.LastIndex}
	}
	return Offer{Cluster: s.Retired.Cluster, LastIndex: s.kept()}
}

// couldInherit reports whether another replica is staying, and has neither a log nor a leader.
func (s *State) couldInherit(c *contact) bool {
	without := !c.Cluster.Known() || c.Cluster == s.cluster && c.Leaderless > 0
	return without && s.isPresent(c) && !c.Stopping && !c.Full && !c.Member && c.LastIndex == 0
}

// outlasts reports whether another replica was still staying after this one had begun to leave. Two
// heirs that leave together would otherwise each rely on the other.
func (s *State) outlasts(c *contact) bool {
	asked := c.asked > s.leavingSince || !s.applies("heirs ask before they leave")
	return s.isPresent(c) && (s.leaving == staying || asked)
}

// Bequeath implements H1. If it returns an heir's address, call Bequeathed afterwards.
func (s *State) Bequeath() (heir string, offer Offer) {
	offer = s.estate()
	if offer.LastIndex == 0 || s.hasLeader() || s.within(s.leaderAt, 1) || s.now < s.succession.due {
		return "", Offer{}
	}
	adrift := !s.within(s.leaderAt, deadAfter)
	var candidates []*contact
	for _, c := range s.contacts {
		switch {
		case !s.couldInherit(c):
		case c.inheritance().compare(offer) < 0:
			candidates = append(candidates, c)
			adrift = adrift || c.Leaderless > deadAfter*s.Interval // this process might never run that long
		case s.outlasts(c) || s.now-s.leavingSince < s.Interval/2: // its reply might be on the way
			return "", Offer{}
		}
	}
	leaves := s.leaving != staying && s.applies("a leaving replica makes an heir")
	//fault:no-heir true
	if len(candidates) == 0 || !leaves && (!adrift || !s.applies("a replica that is adrift makes an heir")) {
		return "", Offer{}
	}
	// All replicas prefer the same one, which is the least likely to crash.
	failed := func(c *contact) int { return slices.Index(s.succession.failed, c.Address) }
	best := slices.MinFunc(candidates, func(a, b *contact) int {
		return cmp.Or(cmp.Compare(failed(a), failed(b)), cmp.Compare(a.at-a.Uptime, b.at-b.Uptime),
			cmp.Compare(a.Address, b.Address))
	})
	s.succession.due = forever
	return best.Address, offer
}

// Bequeathed records whether an heir has stored the backup, and how long to wait before the next.
func (s *State) Bequeathed(heir string, stored bool, intervals time.Duration) {
	h := &s.succession
	h.due = s.now + intervals*s.Interval
	h.failed = slices.DeleteFunc(h.failed, func(address string) bool {
		return stored || address == heir || s.contacts[address] == nil
	})
	if !stored {
		h.failed = append(h.failed, heir)
	}
}

// Accepts reports whether this replica becomes the heir of a backup, and returns what it must then
// record with it.
func (s *State) Accepts(offer Offer) (_ member.Retirement, ok bool) {
	e, ended := s.endingOf(offer.Cluster)
	e.Cluster = offer.Cluster
	foreign := func(c member.ClusterID) bool { return c.Known() && c != offer.Cluster }
	return member.Retirement{Ending: e, Ended: ended, LastIndex: offer.LastIndex, Backup: true},
		!s.isExiting() && !s.hasLeader() && s.facts.LastIndex == 0 && offer.compare(s.estate()) > 0 &&
			!foreign(s.cluster) && !foreign(s.facts.Cluster) && !s.endedForGood(offer.Cluster)
}

// Inherit records that the node has stored a backup with the result of Accepts.
func (s *State) Inherit(r member.Retirement) {
	s.Retired = r
	if !s.cluster.Known() && !s.hasEnded(r.Cluster) {
		s.adopt(r.Cluster)
	}
}

// hasLastCopy implements H3.
func (s *State) hasLastCopy() bool {
	own := s.inheritance()
	if own.LastIndex == 0 || s.hasLeader() || !s.applies("an heir passes the backup on") {
		return false
	}
	for _, c := range s.contacts {
		hasAsMuch := c.LastIndex >= own.LastIndex || c.inheritance().compare(own) >= 0
		if s.outlasts(c) && c.Cluster == s.cluster && hasAsMuch {
			return false
		}
	}
	return true
}

// Disinherits implements H4. Call it in every round. If it returns true, the replica has given up
// what it kept, and the node must record that.
func (s *State) Disinherits() bool {
	if !s.within(s.leaderAt, freshFor) || s.roster == nil {
		s.succession.leaderless = s.now
	}
	steady := !s.within(s.succession.leaderless, steadyFor) || !s.applies("an heir outlasts a brief leader")
	switch {
	case !s.Retired.Backup && (!s.Retired.Lost || s.Retired.LastIndex == 0):
		return false
	case s.endedForGood(s.Retired.Cluster):
	case !s.hasLeader():
		return false
	//fault:heir-discards-early false
	case !s.facts.CaughtUp && !steady:
		return false
	}
	s.Retired.Backup, s.Retired.LastIndex = false, 0
	return true
}
