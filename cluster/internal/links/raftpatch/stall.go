package raftpatch

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Raft keeps a leader for as long as a quorum responds to its heartbeats, which are small and have
// a connection of their own:
//
//	a leads b and c. A gateway in front of a drops packets above some size, and a client sends a
//	large command.
//
// That entry reaches no follower, and blocks all later ones. b and c could continue without a, but
// see no reason to. So a leader watches its replication, and makes way if that has stalled.
//
// A voter makes progress if it responds to entries, or is working on them or on a snapshot
// (working.go). So thin links and slow disks are no stall, but a matter for package placement.
//
// In the other direction, a large command blocks the stream on which a follower forwards it. No
// entry is pending then, but that follower's clients wait just the same, so it counts as stalled.
//
// With five voters, the leader can have a neighbor behind the same gateway. That one has received
// the entry, so its log is the longest. It would win, stall, and make way for the first. So if the
// starved voters are a quorum, every other voter makes way too.

// holdBackTimeouts is the number of heartbeat timeouts for which a voter that has made way does
// not campaign. Its log is the longest, so it would win. The time allows the other voters Raft's
// own timeout, and two rounds of votes.
const holdBackTimeouts = 6

// A StallWatch follows the replication of one leader's term. It is not safe for concurrent use.
type StallWatch struct {
	// Forwarded returns the time of a voter's latest command or ping.
	Forwarded func(raft.ServerID) time.Duration
	// ReachedByOthers reports whether another voter is in contact with a voter.
	ReachedByOthers func(raft.ServerID) bool
	// Alive reports whether a member's own stream to this leader works.
	Alive func(raft.ServerID) bool

	t      *Transport
	voters map[raft.ServerID]voterWait  // those that could serve another leader
	behind map[raft.ServerID]memberWait // the members that lack entries
}

// A memberWait is how long a member that lacks entries has been running without progress.
type memberWait struct {
	steps  uint64 // followerState.steps
	lasted time.Duration
}

// A voterWait is how long the leader has waited for a voter to receive entries, and to forward
// commands.
type voterWait struct {
	steps     uint64        // followerState.steps
	forwarded time.Duration // StallWatch.Forwarded

	toReceive, toForward time.Duration
}

func (v voterWait) longest() time.Duration { return max(v.toReceive, v.toForward) }

// WatchStalls returns a StallWatch for the term in which this node now leads. The caller must set
// its functions.
func (t *Transport) WatchStalls() *StallWatch { return &StallWatch{t: t} }

// Observe returns how long a quorum has made no progress, and the voters that have made none for
// that long. interval is the time between calls as planned, so that a pause of this process does
// not count.
//
// It returns 0 unless the other voters are a quorum by themselves: this node would not vote for
// their shorter logs.
func (w *StallWatch) Observe(interval time.Duration) (lasted time.Duration, stalled []raft.ServerID) {
	members := w.t.layer.Members.Configuration()
	w.update(members, interval)
	w.updateBehind(members, interval)
	needed := quorum(members)
	if needed < 2 || len(w.voters) < needed {
		return 0, nil
	}
	var waits []time.Duration
	for _, v := range w.voters {
		waits = append(waits, v.longest())
	}
	slices.Sort(waits)
	lasted = waits[needed-2] // of the last follower in the best quorum
	for id, v := range w.voters {
		if lasted > 0 && v.longest() >= lasted {
			stalled = append(stalled, id)
		}
	}
	slices.Sort(stalled)
	return lasted, stalled
}

// update adds interval to the waits that continue.
func (w *StallWatch) update(members raft.Configuration, interval time.Duration) {
	l, before := w.t.layer, w.voters
	w.voters = make(map[raft.ServerID]voterWait)
	if l.silent() || w.t.HoldsBack() { // the cause is known
		return
	}
	last := l.LastIndex()
	pending := last > l.CommitIndex()
	for _, s := range members.Servers {
		c := l.follower(s.ID)
		absent := l.isAbsent(&c)
		if s.Suffrage != raft.Voter || s.ID == l.Self.Server() || c.full || absent && !w.ReachedByOthers(s.ID) {
			continue
		}
		now := voterWait{steps: c.steps, forwarded: w.Forwarded(s.ID)}
		earlier, seen := before[s.ID]
		if seen && earlier.steps == now.steps && (absent || pending && w.t.Stored(s.ID) < last) {
			now.toReceive = earlier.toReceive + interval
		}
		//fault:blocked-followers-ignored false
		if seen && earlier.forwarded == now.forwarded {
			now.toForward = earlier.toForward + interval
		}
		w.voters[s.ID] = now
	}
}

// isAbsent reports whether a member has stopped responding to heartbeats.
func (l *streamLayer) isAbsent(c *followerState) bool {
	return time.Since(c.contact) > l.HeartbeatTimeout
}

// updateBehind is update for the members that lack entries, whether or not a commit needs them.
// The time for which a member was down says nothing about the way to it, so its wait starts over.
func (w *StallWatch) updateBehind(members raft.Configuration, interval time.Duration) {
	l, before := w.t.layer, w.behind
	w.behind = make(map[raft.ServerID]memberWait)
	if l.silent() || w.t.HoldsBack() {
		return
	}
	last := l.LastIndex()
	for _, s := range members.Servers {
		c := l.follower(s.ID)
		if s.ID == l.Self.Server() || w.t.Stored(s.ID) >= last || c.matched == last { // as after a snapshot
			continue
		}
		if l.isAbsent(&c) && !w.Alive(s.ID) {
			continue
		}
		now := memberWait{steps: c.steps}
		if earlier, seen := before[s.ID]; seen && earlier.steps == now.steps {
			now.lasted = earlier.lasted + interval
		}
		w.behind[s.ID] = now
	}
}

// Starved returns how long each member that lacks entries had made no progress at the last Observe,
// if that is at least atLeast.
func (w *StallWatch) Starved(atLeast time.Duration) map[raft.ServerID]time.Duration {
	all := make(map[raft.ServerID]time.Duration)
	for id, m := range w.behind {
		if m.lasted >= atLeast {
			all[id] = m.lasted
		}
	}
	return all
}

// MakeWay keeps this node from campaigning for holdBackTimeouts, so that the other voters elect the
// leader that follows term. If this node leads in that term, it is silent for the rest of it, and
// Raft steps down. It must not be the only voter.
func (t *Transport) MakeWay(term uint64) {
	l := t.layer
	l.madeWay.Store(int64(time.Since(l.start)))
	if !l.Leads(term) {
		return
	}
	l.abandoned.Store(term)
	// On a slow link, the responses to earlier requests would extend its lease.
	l.Streams.closeIf(func(s *raftStream) bool { return !s.accepted })
}

// HoldsBack reports whether this node has just made way.
func (t *Transport) HoldsBack() bool {
	return t.layer.isRecent(&t.layer.madeWay, holdBackTimeouts*t.layer.HeartbeatTimeout)
}
