package autopilot

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
)

// To end a cluster, the planner reduces it to a single voter. Replicas pass the Ending on in their
// reports, and each member that learns of it retires its data directory.

// An ending is an Ending whose Quiet is kept as a deadline.
type ending struct {
	member.Ending
	quietUntil time.Duration
}

// asOf returns the Ending with what is left of its wait.
func (e ending) asOf(now time.Duration) member.Ending {
	e.Quiet = max(0, e.quietUntil-now)
	return e.Ending
}

// resume continues from what the data directory says.
func (s *State) resume() {
	if s.Resumed {
		s.returnedAt = 0
	}
	if s.Awaited.Cluster.Known() {
		s.End(s.Awaited) // first, because the first word of an end decides its wait
	} else {
		s.unknown = ending{s.Awaited, s.Awaited.Quiet}
	}
	if s.Retired.Ended {
		if s.Resumed || s.Seen.Known() {
			s.Retired.Quiet = 0 // Awaited has what is left of it
		}
		s.End(s.Retired.Ending)
	}
	for _, e := range s.Endings {
		s.End(e)
	}
}

// Awaiting returns the Ending whose leases last longest, or zero if all have expired. The node must
// keep it durably: after a restart it can be elected before any replica has reminded it.
func (s *State) Awaiting() (last member.Ending) {
	for _, e := range append(slices.Clip(s.endings), s.unknown) {
		//fault:loser-leases-not-recorded false
		if left := e.asOf(s.now); left.Quiet > last.Quiet {
			last = left
		}
	}
	return last
}

// End records that a cluster has ended.
func (s *State) End(e member.Ending) {
	quietUntil := s.now + min(e.Quiet, quietMax)
	if i := slices.IndexFunc(s.endings, func(known ending) bool { return known.Cluster == e.Cluster }); i >= 0 {
		known := &s.endings[i]
		known.Token = max(known.Token, e.Token) // a witness can be behind
		known.Clean = known.Clean && e.Clean
		//fault:claim-hides-the-real-end false
		if known.Lost && !e.Lost { // it kept granting after it was declared lost
			known.Lost, known.quietUntil = false, max(known.quietUntil, quietUntil)
		}
		return
	}
	if e.Cluster == s.cluster {
		s.adopt(member.ClusterID{})
		s.term = nil
	}
	s.endings = append(s.endings, ending{e, quietUntil})
	for _, c := range s.contacts {
		s.discount(&c.ReplicaReport)
	}
	// Keep the youngest, and the data directory's until it has been retired.
	slices.SortFunc(s.endings, func(a, b ending) int { return compareAge(b.Cluster, a.Cluster) })
	if n := len(s.endings); n > endingsMax && s.endings[n-1].Cluster != s.facts.Cluster {
		s.endings = s.endings[:n-1]
	}
}

// discount removes what a report says about a cluster that has ended, unless that was only declared
// lost, and the report is its leader's.
func (s *State) discount(r *ReplicaReport) {
	//fault:successor-ignores-the-old-leader r.Roster == nil -> r.Roster == nil || s.cluster.Known()
	if e, ended := s.endingOf(r.Cluster); ended && (!e.Lost || r.Roster == nil) {
		r.Cluster = member.ClusterID{}
		r.Roster = nil
		//fault:successor-never-finds-the-old-leader !e.Lost -> true
		if !e.Lost { // otherwise it is worth a call
			r.Leader = ""
		}
		r.Member = true // so it does not count as a newcomer until it has heard of the ending too
	}
}

func (s *State) endingOf(cluster member.ClusterID) (_ member.Ending, ok bool) {
	for _, e := range s.endings {
		if e.Cluster == cluster {
			return e.asOf(s.now), true
		}
	}
	return member.Ending{}, false
}

func (s *State) hasEnded(cluster member.ClusterID) bool {
	_, ended := s.endingOf(cluster)
	return ended
}

func (s *State) knownEndings() (all []member.Ending) {
	for _, e := range s.endings[:min(len(s.endings), endingsMax)] {
		all = append(all, e.asOf(s.now))
	}
	return all
}

// Retirement reports whether this replica must give up its data directory and start over: its
// cluster has ended, or has had no leader for long while another cluster has one.
func (s *State) Retirement() (_ member.Retirement, ok bool) {
	own := s.facts.Cluster
	if !own.Known() {
		return member.Retirement{}, false
	}
	if e, ended := s.endingOf(own); ended {
		return s.retirementAfter(e), true
	}
	defects := s.isLeaderless() && s.Rival() != nil
	return member.Retirement{Ending: member.Ending{Cluster: own}, Orphaned: true}, defects
}

// retirementAfter returns how this replica retires when its cluster has ended.
func (s *State) retirementAfter(e member.Ending) member.Retirement {
	return member.Retirement{
		Ending: e, Ended: true, Orphaned: e.Lost || s.leaving == staying,
		LastTerm: s.facts.LastTerm, LastIndex: s.facts.LastIndex, Level: s.facts.Level,
	}
}

// Floor returns the token that the cluster must exceed before it grants a lock.
func (s *State) Floor() (floor api.Token) {
	for _, e := range s.endings {
		//fault:loser-tokens-ignored skip
		floor = max(floor, e.Token)
	}
	return max(floor, s.unknown.Token)
}

// A Suspension says when a leader must neither grant nor renew. It is valid even if the replica
// makes no further decisions, for example because it is paused.
type Suspension struct {
	Until  time.Duration // suspended before this time
	Reason string        // for an operator, if it is suspended now
	// IfPaused means that it is also suspended if the process has been paused since.
	IfPaused bool
}

const forever = time.Duration(math.MaxInt64)

// Covers reports whether the leader is suspended at a time.
func (p *Suspension) Covers(now time.Duration) bool { return now < p.Until }

// Suspension returns when this replica must not serve as the leader. Followers compute it too, so
// that it applies from the moment they are elected.
func (s *State) Suspension() Suspension {
	p := Suspension{Until: s.unknown.quietUntil}
	for _, e := range s.endings {
		//fault:loser-leases-ignored skip
		p.Until = max(p.Until, e.quietUntil)
	}
	if countVoters(s.members()) == 1 && !s.Alone {
		// After a restart or a pause, the fleet might have formed another cluster, and no other
		// voter says so.
		//fault:grants-after-pause skip
		p.IfPaused = true
		interrupted := s.Resumed
		//fault:grants-after-pause skip
		interrupted = interrupted || s.awake > 0
		if interrupted {
			p.Until = max(p.Until, s.awake+settleFor*s.Interval)
		}
	}
	quietUntil, looking := p.Until, s.isLooking()
	if looking {
		p.Until = max(p.Until, s.returnedAt+settleFor*s.Interval)
	}
	rival := s.Rival()
	switch {
	case s.hasEnded(s.facts.Cluster):
		p.Until, p.Reason = forever, "the cluster has ended"
	//fault:twin-voters-grant false
	case s.isDuplicate():
		p.Until, p.Reason = forever, s.duplication()
	case s.successor.Known():
		p.Until, p.Reason = forever, "this cluster was declared lost, and another might have granted its locks: "+
			"waiting until all sessions have expired"
	//fault:rivals-keep-granting false
	case rival != nil:
		p.Until, p.Reason = forever, fmt.Sprintf("found a second cluster, whose leader is at %s", rival.Address)
	//fault:grants-before-established false
	case !s.Established && s.MinReplicas > 1:
		p.Until, p.Reason = forever, fmt.Sprintf("waiting until %d replicas know of the new cluster%s", s.MinReplicas,
			s.adviceIfLone())
	case s.facts.LastToken < s.Floor():
		p.Until, p.Reason = forever, "raising the tokens above an earlier cluster's"
	case s.now < quietUntil:
		p.Reason = "waiting until no other cluster's leases can be valid"
	case looking:
		p.Reason = "checking that the cluster has not been replaced during its outage"
	}
	return p
}
