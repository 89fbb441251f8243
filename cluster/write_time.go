package cluster

import (
	"slices"
	"sync"
	"time"
)

const (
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

// frequent reports whether there has recently been a write per second.
func (w *writeTimes) frequent(now time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return now-w.latest[0].ended < writesMeasured*time.Second
}

// writeTime returns this node's current log write latency, or 0 if unknown.
func (n *Node) writeTime() time.Duration { return n.writes.median(n.now()) }
