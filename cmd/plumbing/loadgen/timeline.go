package loadgen

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// A timeline records in which milliseconds an event happened. It takes 7.5 KB per minute,
// regardless of the rate, and timelines merge exactly.
type timeline struct{ Words []uint64 }

func newTimeline(length time.Duration) *timeline {
	return &timeline{make([]uint64, length.Milliseconds()/64+1)}
}

// mark records an event; it ignores times outside the timeline.
func (t *timeline) mark(at time.Duration) {
	ms := at.Milliseconds()
	if at < 0 || ms/64 >= int64(len(t.Words)) {
		return
	}
	word, bit := &t.Words[ms/64], uint64(1)<<(ms%64)
	if atomic.LoadUint64(word)&bit == 0 {
		atomic.OrUint64(word, bit)
	}
}

// merge adds the events of another timeline from the same run.
func (t *timeline) merge(other *timeline) {
	for i := range min(len(t.Words), len(other.Words)) {
		t.Words[i] |= other.Words[i]
	}
}

// longestGap returns the longest time without an event in [0, length), in whole
// milliseconds.
func (t *timeline) longestGap(length time.Duration) time.Duration {
	var longest, run int64
	for ms := range min(length.Milliseconds(), int64(len(t.Words))*64) {
		if bits.RotateLeft64(t.Words[ms/64], -int(ms%64))&1 != 0 {
			run = 0
			continue
		}
		run++
		longest = max(longest, run)
	}
	return time.Duration(longest) * time.Millisecond
}
