package cluster

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// A leader writes each entry to its log before the next, so its slow disk delays all clients. A
// slow follower delays none as long as a quorum is faster. A leader whose disk is much slower than
// another voter's therefore transfers leadership to that voter.
//
// Nodes are compared by log write latency, since they all write the same entries. A single write or
// old writes never trigger a transfer, and neither do disks that are all slow.

const (
	// slowWriteMin is the write latency at which a disk counts as slow. Most writes take under 20
	// ms, even on spinning disks.
	slowWriteMin = 100 * time.Millisecond
	// slowWriteFactor is how much faster the successor's writes must be, so that a small difference
	// does not move leadership back.
	slowWriteFactor = 4
	// slowWritesFor is how long both conditions must hold. Disks stall briefly now and then, and a
	// transfer also delays commands.
	slowWritesFor = 2 * time.Second
	// slowDiskInterval is how often the conditions are checked.
	slowDiskInterval = slowWritesFor / 4
	// slowDiskPauseMin is the initial backoff between one node's slow-disk transfers. It doubles up
	// to slowDiskPauseMax, so that disks that are slow in turn do not make leadership flap.
	slowDiskPauseMin, slowDiskPauseMax = 30 * time.Second, 30 * time.Minute

	// The write time is the median of the last writesMeasured writes, provided they ended within
	// writesMeasuredFor. A slow disk completes few writes.
	writesMeasured    = 3
	writesMeasuredFor = 30 * time.Second
)

// writeTimes records the latest log write latencies, including fsync.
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

// median returns the current write latency, or 0 if there were too few recent writes.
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

// A slowDisk tracks how this node's disk compares with the other voters'.
type slowDisk struct {
	slow  bool          // as of the last check as leader
	since time.Duration // when it became slow
	pause time.Duration // backoff after the last slow-disk transfer; 0 before the first
	last  time.Duration // time of that transfer
}

// successor returns the voter that should replace this node as leader, or "". own and others are
// the write times of this node and of the candidates; 0 means unknown.
func (d *slowDisk) successor(now, own time.Duration, others map[string]time.Duration) string {
	best := ""
	for id, took := range others {
		if took > 0 && (best == "" || took < others[best] || took == others[best] && id < best) {
			best = id
		}
	}
	slow := own >= slowWriteMin && best != "" && own >= slowWriteFactor*others[best]
	if slow && !d.slow {
		d.since = now - own // the slow write has just ended
	}
	d.slow = slow
	if !slow || now-d.since < slowWritesFor || d.pause > 0 && now-d.last < d.pause {
		return ""
	}
	if now-d.last > 2*slowDiskPauseMax {
		d.pause = 0
	}
	d.slow = false
	d.last = now
	d.pause = min(max(2*d.pause, slowDiskPauseMin), slowDiskPauseMax)
	return best
}

// writeTime returns this node's current log write latency, or 0 if unknown.
func (n *Node) writeTime() time.Duration {
	if n.hooks.measuredWrite != nil {
		return n.hooks.measuredWrite()
	}
	return n.writes.median(n.now())
}

// avoidSlowLeader transfers leadership when this node's disk is much slower than another voter's.
// It defers to a membership change, which may need this leader or transfer leadership itself. It
// runs until ctx ends.
func (n *Node) avoidSlowLeader(ctx context.Context) {
	var disk slowDisk
	for wait.For(ctx, nil, wait.Tick(slowDiskInterval)) {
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
		log.Warn("disk is slow; transferring leadership")
		if err := n.members.Transfer(ctx, to); err != nil {
			log.Warn("disk is slow, but leadership transfer failed", "error", err)
		}
	}
}
