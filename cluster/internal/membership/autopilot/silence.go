package autopilot

import (
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// A leader gives up a member that has been silent for deadAfter. During a rollout no leader might
// last that long, so each publishes the silences in its roster, and its successor counts on.
//
// # Safety
//
// Invariant: a leader gives up no member on its predecessor's word alone.
//
// Assumptions:
//
//   - The word is recent. Enforced by [State.inheritedSilences].
//   - The leader has listened in vain itself. Enforced by [State.isDead], and by
//     [State.updateTerm], in which any contact ends a silence.
//   - A live member finds a new leader within freshFor. One that was silent before and takes longer
//     is replaced early, which costs no quorum (A2) and no vote (A3). Enforced by [fleet.checked]
//     and [fleet.target].

// inheritedSilences returns since when the previous leader has missed each of its silent members.
func (s *State) inheritedSilences() map[member.Ref]time.Duration {
	since := make(map[member.Ref]time.Duration)
	//fault:stale-silence-is-inherited !s.within(s.rosterCame, freshFor) -> false
	if s.roster == nil || !s.within(s.rosterCame, freshFor) {
		return since
	}
	for _, m := range s.roster.Members {
		if m.Silent > 0 {
			since[m.Ref] = s.rosterCame - min(m.Silent, deadAfter*s.Interval)
		}
	}
	return since
}

// silence returns how long a member has been silent, as far as this leader knows.
func (s *State) silence(who member.Ref) time.Duration {
	since := s.term.aliveAt[who]
	if s.awake > 0 { // without a pause, the silence can be older than this process
		since = max(since, s.awake)
	}
	return s.now - since
}

// isDead reports whether a silent member should be given up. The leader does not wait if the member
// has said that it is leaving, or if the leader itself is running out of time.
func (s *State) isDead(m Replica) bool {
	patience := time.Duration(deadAfter)
	if m.Leaving != staying || s.leaving == LeavingNow {
		patience = 1
	}
	//fault:hearsay-removes-a-member false
	if s.within(s.term.began, min(patience, freshFor)) {
		return false
	}
	return m.Silent > patience*s.Interval
}

// In intervals.
const (
	// restartFor is how long a deployment can take to restart a replica.
	restartFor = 60
	// moveFor is how long Raft can still dial the old address of a member that has reported from a
	// new one, while the move is being checked.
	moveFor = 3
)

// AwaitsRestart reports whether a member's silence is no cause for a warning yet: its last word was
// that it is stopping, or this replica has restarted too, and has not heard from it since, or the
// member has only just appeared at its address.
func (s *State) AwaitsRestart(who member.Ref) bool {
	var last *contact
	for _, c := range s.contacts { // a replica can have moved
		if c.Ref == who && (last == nil || c.at > last.at) {
			last = c
		}
	}
	if last == nil {
		return s.Resumed && s.within(0, restartFor)
	}
	return last.Stopping && s.within(last.at, restartFor) || s.within(last.since, moveFor)
}
