package blackbox

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/overlap"
	"github.com/lockd-io/lockd/jepsen/history"
)

// A record is what the clients claimed, and the faults. Its times count from the trial's start,
// and 0 means never.
type record struct {
	holds   []*hold         // in the order of their acquires' responses
	faults  []event         // in order
	updates []time.Duration // in order
	ended   time.Duration
	stalled bool   // the lock was not granted again after a fault
	unready int    // the number of a server that did not recover
	doubt   string // why the trial ended before it had tested enough
}

type event struct {
	at   time.Duration
	text string
}

// A hold is a successful acquire. Its client claims the lock From the response's arrival To the
// sending of its last successful check. Both bounds favor the client, so neither a delay in the
// trial itself nor a death that it notices late can make two claims of a correct lock overlap.
type hold struct {
	history.Hold
	hasToken bool // a foreign service's tokens can begin at 0

	called time.Duration // the acquire was sent
	wrote  time.Duration // the last update was written
	ended  time.Duration
	ending ending
	paused bool
}

// An ending is the way in which a hold has ended.
type ending int

const (
	_        ending = iota
	finished        // the job was done
	killed          // by the fault
	denied          // a check said no
	failed          // a check returned an error
	exited          // the adapter exited by itself, at some time before the trial noticed
)

func (h *hold) acquired() time.Duration  { return time.Duration(h.From) }
func (h *hold) confirmed() time.Duration { return time.Duration(h.To) }

// lost reports whether the client itself gave up the lock before its job was done.
func (h *hold) lost() bool { return h.ending == denied || h.ending == failed || h.ending == exited }

func (h *hold) claim() overlap.Hold[hold] {
	return overlap.Hold[hold]{Record: h, From: h.From, To: h.To, Token: h.Token, Tokenless: !h.hasToken}
}

// activeAt reports whether the hold had not ended by a time.
func (h *hold) activeAt(t time.Duration) bool { return h.ended == 0 || h.ended > t }

// current returns the latest hold that is at work, or nil.
func (r *record) current() *hold {
	for _, held := range slices.Backward(r.holds) {
		if held.ended == 0 && held.confirmed() > 0 {
			return held
		}
	}
	return nil
}

// workedSince counts the holds that began after a time, and have updated the counter.
func (r *record) workedSince(t time.Duration) (count int) {
	for _, held := range slices.Backward(r.holds) {
		if held.acquired() <= t {
			break
		}
		if held.wrote > 0 {
			count++
		}
	}
	return count
}

// longestGap returns the longest time without an update, after the first one.
func (r *record) longestGap() (gap time.Duration) {
	times := append(slices.Clone(r.updates), r.ended)
	for i := 1; i < len(times); i++ {
		gap = max(gap, times[i]-times[i-1])
	}
	return gap
}
