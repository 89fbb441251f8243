package cluster

import (
	"math/bits"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
)

// lockBuckets is the number of bounded buckets. They reach 18 hours, for nightly jobs.
const lockBuckets = 14

// A LockHistogram is like a Histogram, for waits and holds, which can last for hours.
type LockHistogram struct {
	// Buckets[i] counts durations in (Bound(i-1), Bound(i)]. Buckets are not cumulative. The last
	// one counts durations above all bounds.
	Buckets [lockBuckets + 1]uint64
	// SumSeconds is the sum of all durations. With 100,000 holders, a time.Duration would overflow
	// in a day.
	SumSeconds float64
}

// Bound returns a bucket's upper bound: 1 ms, 4 ms, 16 ms and so on, up to 18.6 hours. It returns 0
// for the last bucket, which is unbounded.
func (LockHistogram) Bound(bucket int) time.Duration {
	if bucket < 0 || bucket >= lockBuckets {
		return 0
	}
	return time.Millisecond << (2 * bucket)
}

func (h *LockHistogram) observe(d time.Duration) {
	bucket := 0
	if d > time.Millisecond {
		bucket = min((bits.Len64(uint64((d-1)/time.Millisecond))+1)/2, lockBuckets)
	}
	h.Buckets[bucket]++
	h.SumSeconds += d.Seconds()
}

// lockTimings adds up the timings of the entries that this process has proposed. An entry has one
// proposer, so it counts at most once in the cluster, however often nodes replay it.
type lockTimings struct {
	mu           sync.Mutex // guards the fields below
	waits, holds LockHistogram
}

func (l *lockTimings) add(t fsm.Timings) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waits.Buckets[0] += uint64(t.Granted - len(t.Waits))
	for _, d := range t.Waits {
		l.waits.observe(time.Duration(d))
	}
	for _, d := range t.Holds {
		l.holds.observe(time.Duration(d))
	}
}

func (l *lockTimings) read() (waits, holds LockHistogram) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.waits, l.holds
}
