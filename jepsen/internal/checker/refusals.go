package checker

import (
	"fmt"
	"math"
	"slices"

	"github.com/lockd-io/lockd/jepsen/history"
)

// singleNames returns the locks that were never acquired together with others. Any other lock can
// be refused while it is free, because a waiter in its queue is waiting for another lock.
func singleNames(h history.History) map[string]bool {
	all := make(map[string]bool)
	for i := range h {
		for _, want := range h[i].Wants {
			name := want.Name
			if one, known := all[name]; h[i].Kind == history.Acquire && (one || !known) {
				all[name] = len(h[i].Wants) == 1
			}
		}
	}
	return all
}

// checkRefusal finds tries that failed and waits that timed out although the lock was free. A free
// lock would have gone to the first waiter. It skips periods in which an acquire with an unknown
// outcome might have held the lock.
func (w *witness) checkRefusal(o *history.Op) {
	if o.Kind != history.Acquire || o.Code != history.Busy && o.Code != history.Timeout {
		return
	}
	name := o.Wants[0].Name // only single-lock acquires pass the next check
	if w.mayBeHeld(name, o) || !w.single[name] {
		return
	}
	if len(w.state.Holders(name)) == 0 {
		w.report(fmt.Sprintf("%s, at %v, was refused although the lock was free", o, o.At), o)
	}
}

// An uncertainty is an interval in which an acquire with an unknown outcome might have held a lock,
// or a disconnected waiter might have blocked it.
type uncertainty struct{ from, to int64 }

// noteUncertain records an acquire with an unknown outcome. Other operations have no names here, so
// it ignores them.
func (w *witness) noteUncertain(o *history.Op) {
	to := o.End() // a session that has ended holds nothing
	if o.Status == history.OK {
		to = math.MaxInt64 // granted at an unknown position
	}
	w.noteBlocking(o, to)
}

// noteBlocking records that an acquire might explain refusals from its call until a time.
func (w *witness) noteBlocking(o *history.Op, to int64) {
	for _, name := range o.Names() {
		w.uncertain[name] = append(w.uncertain[name], uncertainty{o.Call, to})
	}
}

func (w *witness) mayBeHeld(name string, o *history.Op) bool {
	return slices.ContainsFunc(w.uncertain[name], func(d uncertainty) bool { return d.from <= o.Return && d.to >= o.Call })
}
