package loadgen

import (
	"math"
	"math/bits"
	"sync/atomic"
	"time"
)

const (
	// parts is the number of buckets per power of two. A bucket's midpoint is within 1/128 (0.8%)
	// of its values.
	partsBits = 6
	parts     = 1 << partsBits
	buckets   = (63 - partsBits + 1) * parts // covers every duration; 29 KiB
)

// A histogram counts durations in fixed memory. Quantiles are accurate to 1%; the maximum and
// merging are exact. The zero value is empty. Record is safe for concurrent use. Workers send the
// histogram as JSON once recording has stopped.
type histogram struct {
	Counts  [buckets]uint64 // updated atomically, like Longest
	Longest int64
}

// Record counts a duration; negative values count as 0.
func (h *histogram) Record(d time.Duration) {
	d = max(d, 0)
	atomic.AddUint64(&h.Counts[bucketIndex(d)], 1)
	for known := h.Max(); d > known && !atomic.CompareAndSwapInt64(&h.Longest, int64(known), int64(d)); known = h.Max() {
	}
}

// bucketIndex gives each of the first 2*parts durations its own bucket, then parts buckets to
// each power of two.
func bucketIndex(d time.Duration) int {
	shift := max(0, bits.Len64(uint64(d))-partsBits-1)
	return shift*parts + int(uint64(d)>>shift)
}

// midpoint returns the middle of a bucket by inverting bucketIndex.
func midpoint(bucket int) time.Duration {
	shift := max(0, bucket/parts-1)
	least := int64(bucket-shift*parts) << shift
	return time.Duration(least + (int64(1)<<shift)/2)
}

func (h *histogram) Count() uint64 {
	var n uint64
	for i := range h.Counts {
		n += atomic.LoadUint64(&h.Counts[i])
	}
	return n
}

// Max returns the longest duration, or 0 if the histogram is empty.
func (h *histogram) Max() time.Duration { return time.Duration(atomic.LoadInt64(&h.Longest)) }

// Quantile returns the duration at index p*n of n sorted durations: the last if p is 1, and 0 if
// the histogram is empty.
func (h *histogram) Quantile(p float64) time.Duration {
	n := h.Count()
	rank := min(uint64(math.Floor(p*float64(n))), max(n, 1)-1)
	var seen uint64
	for i := range h.Counts {
		seen += atomic.LoadUint64(&h.Counts[i])
		if seen > rank {
			return min(midpoint(i), h.Max())
		}
	}
	return h.Max()
}

func (h *histogram) Merge(other *histogram) {
	for i := range h.Counts {
		h.Counts[i] += other.Counts[i]
	}
	h.Longest = max(h.Longest, other.Longest)
}
