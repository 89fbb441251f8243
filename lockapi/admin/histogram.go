package admin

import (
	"math/bits"
	"time"
)

const (
	// histogramFirst is the first bucket's upper bound, about one fsync on the fastest disks. Each
	// subsequent bound doubles.
	histogramFirst = 250 * time.Microsecond
	// histogramBuckets is the number of bounded buckets, up to 4.096 s. An overflow bucket follows.
	histogramBuckets = 15
)

// A Histogram counts durations since the node was opened.
type Histogram struct {
	// Buckets[i] counts durations in (Bound(i-1), Bound(i)]. Buckets are not cumulative. The last
	// one counts durations above all bounds.
	Buckets [histogramBuckets + 1]uint64
	// Sum is the sum of all durations.
	Sum time.Duration
}

// Bound returns a bucket's upper bound: 250 us, 500 us, 1 ms and so on, up to 4.096 s. It returns 0
// for the last bucket, which is unbounded.
func (Histogram) Bound(bucket int) time.Duration {
	if bucket < 0 || bucket >= histogramBuckets {
		return 0
	}
	return histogramFirst << bucket
}

// Observe counts a duration.
func (h *Histogram) Observe(d time.Duration) {
	bucket := 0
	if d > histogramFirst {
		bucket = min(bits.Len64(uint64((d-1)/histogramFirst)), histogramBuckets)
	}
	h.Buckets[bucket]++
	h.Sum += d
}

// Count returns the number of durations.
func (h Histogram) Count() uint64 {
	sum := uint64(0)
	for _, n := range h.Buckets {
		sum += n
	}
	return sum
}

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

// Observe counts a duration.
func (h *LockHistogram) Observe(d time.Duration) {
	bucket := 0
	if d > time.Millisecond {
		bucket = min((bits.Len64(uint64((d-1)/time.Millisecond))+1)/2, lockBuckets)
	}
	h.Buckets[bucket]++
	h.SumSeconds += d.Seconds()
}
