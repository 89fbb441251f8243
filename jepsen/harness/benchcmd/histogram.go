package benchcmd

import (
	"math"
	"math/bits"
	"sync/atomic"
	"time"
)

const (
	// parts is how many buckets each power of two has. The middle of a bucket differs from
	// its values by at most 1/128, 0.8 %.
	partsBits = 6
	parts     = 1 << partsBits
	buckets   = (63 - partsBits + 1) * parts // every duration has one; 29 KiB
)

// A histogram counts durations in fixed memory. The error of its quantiles is less than
// 1 %, its maximum is exact, and so is merging two. The zero value is empty; any number of
// goroutines may call Record. Workers send it as JSON, once nobody does any more.
type histogram struct {
	Counts  [buckets]uint64 // changed atomically, as Longest
	Longest int64
}

// Record counts a duration; a negative one is 0.
func (h *histogram) Record(d time.Duration) {
	d = max(d, 0)
	atomic.AddUint64(&h.Counts[bucketOf(d)], 1)
	for known := h.Max(); d > known && !atomic.CompareAndSwapInt64(&h.Longest, int64(known), int64(d)); known = h.Max() {
	}
}

// bucketOf: the first 2*parts durations have a bucket each; then each power of two has parts.
func bucketOf(d time.Duration) int {
	shift := max(0, bits.Len64(uint64(d))-partsBits-1)
	return shift*parts + int(uint64(d)>>shift)
}

// middleOf is the middle of a bucket: its least value is the inverse of bucketOf.
func middleOf(bucket int) time.Duration {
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

// Max is the longest duration; 0 if there is none.
func (h *histogram) Max() time.Duration { return time.Duration(atomic.LoadInt64(&h.Longest)) }

// Quantile is the duration with the index p*n of n sorted ones; the last if p is 1, and 0
// if there is none.
func (h *histogram) Quantile(p float64) time.Duration {
	n := h.Count()
	rank := min(uint64(math.Floor(p*float64(n))), max(n, 1)-1)
	var seen uint64
	for i := range h.Counts {
		if seen += atomic.LoadUint64(&h.Counts[i]); seen > rank {
			return min(middleOf(i), h.Max())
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
