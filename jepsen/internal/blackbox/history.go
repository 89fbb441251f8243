package blackbox

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/overlap"
)

// A history is what the clients claimed, and the faults. Its times count from the trial's start,
// and 0 means never.
type history struct {
	holds   []*hold         // in the order of their acquires' responses
	faults  []event         // in order
	updates []time.Duration // in order
	ended   time.Duration
	stalled bool // the lock was not granted again after a fault
	unready int  // the number of a server that did not recover
}

type event struct {
	at   time.Duration
	text string
}

// A hold is a successful acquire. Its client claims to have held the lock from acquired until
// confirmed. Both bounds favor the client, so no delay in the trial itself can make two claims of a
// correct lock overlap.
type hold struct {
	client   int
	token    uint64
	hasToken bool

	called    time.Duration // the acquire was sent
	acquired  time.Duration // its response arrived
	confirmed time.Duration // the last successful check was sent
	wrote     time.Duration // the last update was written
	ended     time.Duration // the job was done, or a check failed

	paused bool
	lost   bool // a check failed
	unsure bool // it failed with an error, rather than saying no
}

func (h *hold) claim() overlap.Hold[hold] {
	return overlap.Hold[hold]{
		Record: h, From: int64(h.acquired), To: int64(h.confirmed), Token: h.token, Tokenless: !h.hasToken,
	}
}

// activeAt reports whether the client had neither finished nor learned of a loss by a time.
func (h *hold) activeAt(t time.Duration) bool { return h.ended == 0 || h.ended > t }

// current returns the latest hold that is at work, or nil.
func (h *history) current() *hold {
	for _, held := range slices.Backward(h.holds) {
		if held.ended == 0 && held.confirmed > 0 {
			return held
		}
	}
	return nil
}

// workedSince counts the holds that began after a time, and have updated the counter.
func (h *history) workedSince(t time.Duration) (count int) {
	for _, held := range slices.Backward(h.holds) {
		if held.acquired <= t {
			break
		}
		if held.wrote > 0 {
			count++
		}
	}
	return count
}

// longestGap returns the longest time without an update, after the first one.
func (h *history) longestGap() (gap time.Duration) {
	times := append(slices.Clone(h.updates), h.ended)
	for i := 1; i < len(times); i++ {
		gap = max(gap, times[i]-times[i-1])
	}
	return gap
}
