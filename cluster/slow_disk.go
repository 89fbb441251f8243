package cluster

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// A leader writes every entry to its log before the next one, so that a slow disk delays all clients. A follower with a slow disk delays nobody as
// long as a majority is faster. So a leader whose disk is much slower than another voter's transfers the leadership to that one.
//
// The evidence is the writes of all nodes to their logs, which have the same entries. Nothing is concluded from a single write, from old ones, or
// while all disks are slow.

const (
	// slowWriteMin is how long writes to the log take at least on a slow disk. Most take less than 20 ms, even on hard disks.
	slowWriteMin = 100 * time.Millisecond
	// slowWriteFactor is how much faster the new leader's writes must be. Then the old one does not get the leadership back for a small difference.
	slowWriteFactor = 4
	// slowWritesFor is how long both must be so. Disks pause for a moment now and then, and a transfer delays commands for a moment, too.
	slowWritesFor = 2 * time.Second
	// slowDiskInterval is how often that is checked.
	slowDiskInterval = slowWritesFor / 4
	// slowDiskPauseMin is how long a node waits that is the leader again, and slow again, before it transfers the leadership for this reason a
	// second time. The pause doubles each time, up to slowDiskPauseMax, so that disks that are slow in turn do not move the leadership all the time.
	slowDiskPauseMin, slowDiskPauseMax = 30 * time.Second, 30 * time.Minute

	// A write time is the median of the latest writesMeasured writes, if they ended within writesMeasuredFor. There are few on a slow disk.
	writesMeasured    = 3
	writesMeasuredFor = 30 * time.Second
)

// writeTimes has the latest writes to the log, fsync included.
type writeTimes struct {
	mu     sync.Mutex // guards the field below
	latest [writesMeasured]struct{ took, ended time.Duration }
}

func (w *writeTimes) add(took, now time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	copy(w.latest[:], w.latest[1:])
	w.latest[writesMeasured-1].took, w.latest[writesMeasured-1].ended = took, now
}

// median is how long a write takes at present, or 0 if there were too few recently.
func (w *writeTimes) median(now time.Duration) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if oldest := w.latest[0]; oldest.took == 0 || now-oldest.ended > writesMeasuredFor {
		return 0
	}
	var took [writesMeasured]time.Duration
	for i, write := range w.latest {
		took[i] = write.took
	}
	slices.Sort(took[:])
	return took[writesMeasured/2]
}

// A slowDisk is what a node knows of its own disk compared with others'.
type slowDisk struct {
	slow  bool          // as of the last check, as a leader
	since time.Duration // when that began
	pause time.Duration // after the last transfer for this reason; 0 before the first one
	last  time.Duration // when that was
}

// successor returns the voter that should lead instead of this node, or "". It gets the write times of this node and of its possible successors; 0 is
// not known.
func (d *slowDisk) successor(now, own time.Duration, others map[string]time.Duration) string {
	best := ""
	for id, took := range others {
		if took > 0 && (best == "" || took < others[best] || took == others[best] && id < best) {
			best = id
		}
	}
	slow := own >= slowWriteMin && best != "" && own >= slowWriteFactor*others[best]
	if slow && !d.slow {
		d.since = now - own // such a write has just ended
	}
	if d.slow = slow; !slow || now-d.since < slowWritesFor || d.pause > 0 && now-d.last < d.pause {
		return ""
	}
	if now-d.last > 2*slowDiskPauseMax {
		d.pause = 0
	}
	d.slow, d.last, d.pause = false, now, min(max(2*d.pause, slowDiskPauseMin), slowDiskPauseMax)
	return best
}

// writeTime is how long this node's writes to the log take at present; 0 is not known.
func (n *Node) writeTime() time.Duration {
	if n.hooks.measuredWrite != nil {
		return n.hooks.measuredWrite()
	}
	return n.writes.median(n.now())
}

// avoidSlowLeader runs until ctx ends. It transfers the leadership if this node's disk is much slower than another voter's. A change of the members
// comes first: it may itself transfer the leadership, or need this leader.
func (n *Node) avoidSlowLeader(ctx context.Context) {
	var disk slowDisk
	for wait.For(ctx, nil, slowDiskInterval) {
		if n.leadership.Current().Proposer == nil || n.stopping.Load() || n.members.Lock.Held(n.now()) {
			disk.slow = false
			continue
		}
		own := n.writeTime()
		if own < slowWriteMin {
			disk.slow = false
			continue
		}
		others, known := make(map[string]time.Duration), n.server.WriteTimes()
		for _, m := range n.members.Successors() {
			others[m.ID] = known[m.ID]
		}
		to := disk.successor(n.now(), own, others)
		if to == "" {
			continue
		}
		log := n.cfg.Logger.With("write_time", own, "to", to, "its_write_time", others[to])
		log.Warn("the disk of this node is slow: another one is to lead")
		if err := n.members.Transfer(ctx, to); err != nil {
			log.Warn("this node continues to lead, though its disk is slow", "error", err)
		}
	}
}
