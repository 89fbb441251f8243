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
// A voter makes progress if it responds to entries, is busy writing them, or receives more of a
// snapshot. Slow disks are therefore no stall: any other leader would need one of them too.
//
// In the other direction, a large command blocks the stream on which a follower forwards it. No
// entry is pending then, but that follower's clients wait just the same, so it counts as stalled.

// holdBackTimeouts is the number of heartbeat timeouts for which a leader that has made way does
// not campaign. Its log is the longest, so it would win. The time allows the other voters Raft's
// own timeout, and two rounds of votes.
const holdBackTimeouts = 6

// A StallWatch follows the replication of one leader's term. It is not safe for concurrent use.
type StallWatch struct {
	t         *Transport
	forwarded func(raft.ServerID) time.Duration
	voters    map[raft.ServerID]voterWait
}

// A voterWait is how long the leader has waited for a voter that responds to heartbeats.
type voterWait struct {
	steps     uint64        // followerState.steps
	forwarded time.Duration // see WatchStalls

	toReceive, toForward time.Duration
}

func (v voterWait) longest() time.Duration { return max(v.toReceive, v.toForward) }

// WatchStalls returns a StallWatch for the term in which this node now leads. forwarded returns the
// time of a voter's latest command or ping in this term, or 0 if there was none.
func (t *Transport) WatchStalls(forwarded func(raft.ServerID) time.Duration) *StallWatch {
	return &StallWatch{t: t, forwarded: forwarded}
}

// Observe returns how long a quorum has made no progress, and the voters that have made none for
// that long. It returns 0 unless another voter could lead. interval is the time between calls as
// planned, so that a pause of this process does not count.
func (w *StallWatch) Observe(interval time.Duration) (lasted time.Duration, stalled []raft.ServerID) {
	members := w.t.layer.Members.Configuration()
	w.update(members, interval)
	var waits []time.Duration
	for _, v := range w.voters {
		waits = append(waits, v.longest())
	}
	slices.Sort(waits)
	supporters := len(waits)
	if supporters > 0 && waits[0] == 0 { // this node votes only for a successor that has its whole log
		supporters++
	}
	needed := quorum(members)
	if needed < 2 || supporters < needed || waits[needed-2] == 0 {
		return 0, nil
	}
	lasted = waits[needed-2] // of the last follower in the best quorum
	for id, v := range w.voters {
		if v.longest() >= lasted {
			stalled = append(stalled, id)
		}
	}
	slices.Sort(stalled)
	return lasted, stalled
}

// update adds interval to the waits that continue, and forgets the voters that cannot store entries
// under any leader.
func (w *StallWatch) update(members raft.Configuration, interval time.Duration) {
	l, before := w.t.layer, w.voters
	w.voters = make(map[raft.ServerID]voterWait)
	last := l.LastIndex()
	pending := last > l.CommitIndex()
	for _, s := range members.Servers {
		c := l.follower(s.ID)
		if s.Suffrage != raft.Voter || s.ID == l.Self.Server() || c.full || time.Since(c.contact) > l.HeartbeatTimeout {
			continue
		}
		now := voterWait{steps: c.steps, forwarded: w.forwarded(s.ID)}
		earlier, seen := before[s.ID]
		if seen && earlier.steps == now.steps && pending && w.t.Stored(s.ID) < last {
			now.toReceive = earlier.toReceive + interval
		}
		//fault:blocked-followers-ignored false
		if seen && earlier.forwarded == now.forwarded && now.forwarded > 0 {
			now.toForward = earlier.toForward + interval
		}
		w.voters[s.ID] = now
	}
}

// MakeWay makes this leader fall silent, so that Raft steps down and the other voters elect a
// successor. If they do not, this node campaigns again after holdBackTimeouts.
func (t *Transport) MakeWay() {
	now := int64(time.Since(t.layer.start))
	t.layer.madeWay.Store(now)
	t.layer.stalled.Store(now)
}

// HoldsBack reports whether this node has just made way.
func (t *Transport) HoldsBack() bool {
	return t.layer.isRecent(t.layer.madeWay.Load(), holdBackTimeouts)
}

// isRecent reports whether a moment, in nanoseconds since the start or 0 for never, was within the
// last heartbeat timeouts.
func (l *streamLayer) isRecent(moment int64, timeouts time.Duration) bool {
	return moment > 0 && time.Since(l.start)-time.Duration(moment) < timeouts*l.HeartbeatTimeout
}

// recordBusy records a busy member's response to a heartbeat, which says how many bytes of a
// snapshot it still lacks. A snapshot that does not arrive keeps a member busy too.
func (c *followerState) recordBusy(missing uint64) {
	c.installing = time.Now()
	if missing == 0 || missing < c.missing {
		c.steps++
	}
	c.missing = missing
}
