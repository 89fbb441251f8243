package cluster

import (
	"slices"
	"sync"
	"time"
)

const (
	// A current latency is the median of the last latenciesMeasured, provided they ended within
	// latenciesMeasuredFor. A slow disk completes few writes.
	latenciesMeasured    = 3
	latenciesMeasuredFor = 30 * time.Second
)

// latencies records how long the latest operations of one kind took.
type latencies struct {
	mu     sync.Mutex // guards the field below
	latest [latenciesMeasured]struct{ took, ended time.Duration }
}

func (l *latencies) add(took, now time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	copy(l.latest[:], l.latest[1:])
	l.latest[latenciesMeasured-1].took, l.latest[latenciesMeasured-1].ended = took, now
}

// median returns the current latency, or 0 if there were too few recent operations.
func (l *latencies) median(now time.Duration) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if oldest := l.latest[0]; oldest.took == 0 || now-oldest.ended > latenciesMeasuredFor {
		return 0
	}
	var took [latenciesMeasured]time.Duration
	for i, operation := range l.latest {
		took[i] = operation.took
	}
	slices.Sort(took[:])
	return took[latenciesMeasured/2]
}

// recent reports whether an operation has ended within latenciesMeasuredFor.
func (l *latencies) recent(now time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	last := l.latest[latenciesMeasured-1]
	return last.took > 0 && now-last.ended <= latenciesMeasuredFor
}

// frequent reports whether there has recently been an operation per second.
func (l *latencies) frequent(now time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return now-l.latest[0].ended < latenciesMeasured*time.Second
}

// writeTime returns this node's current log write latency, including fsync, or 0 if unknown.
func (n *Node) writeTime() time.Duration { return n.writes.median(n.now()) }
