package checker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/jepsen/history"
)

// checkRealTime finds positions that contradict real time. An operation that returned before
// another was called must have the earlier position.
func (w *witness) checkRealTime(ops []*history.Op) {
	byCall := slices.Clone(ops)
	slices.SortFunc(byCall, func(a, b *history.Op) int { return cmp.Compare(a.Call, b.Call) })
	byReturn := slices.Clone(ops)
	slices.SortFunc(byReturn, func(a, b *history.Op) int { return cmp.Compare(a.Return, b.Return) })
	var last *history.Op // has the highest position among the operations that have returned
	next := 0
	for _, o := range byCall {
		for ; next < len(byReturn) && byReturn[next].Return < o.Call; next++ {
			if r := byReturn[next]; last == nil || position(r).Compare(position(last)) > 0 {
				last = r
			}
		}
		if last == nil {
			continue
		}
		before, after := position(last), position(o)
		if c := before.Compare(after); c > 0 || c == 0 && o.Kind != history.Inspect {
			w.report(fmt.Sprintf("%s, at %v, returned before %s, at %v, was called", last, last.At, o, o.At), last, o)
		}
	}
}

// checkFairness finds waiters that were overtaken. Of two acquires of a lock, the one queued first
// must be granted first. A try is queued and granted at the same position. A reentrant acquire may
// skip the queue. A waiter that was disconnected may be overtaken, but must not overtake. One that
// timed out counts until then, since a starved waiter is never granted.
func (w *witness) checkFairness(ops []*history.Op) {
	waits := make(map[string][]*history.Op) // by name
	for _, o := range ops {
		// A multi-lock acquire can be overtaken if its owner already holds one of the locks.
		// A resume passes the queue, which waits for its detached hold.
		counts := o.Status == history.OK && !o.Resumes() || o.Code == history.Timeout && o.Queued != nil
		if o.Kind == history.Acquire && counts && len(o.Wants) == 1 && queuedAt(o) != nil {
			waits[o.Wants[0].Name] = append(waits[o.Wants[0].Name], o)
		}
	}
	for _, queue := range waits {
		slices.SortFunc(queue, func(a, b *history.Op) int {
			return queuedAt(a).Compare(*queuedAt(b))
		})
		var last *history.Op // the one that left the queue last, so far
		for _, o := range queue {
			if o.Count > 1 { // reentrant acquire
				continue
			}
			if o.Status == history.OK && last != nil && position(o).Compare(position(last)) < 0 && !sameOwner(o, last) {
				w.report(fmt.Sprintf("%s, queued until %v, was overtaken by %s, which came later and was granted at %v",
					last, last.At, o, o.At), last, o)
			}
			if !o.Disconnected && (last == nil || position(o).Compare(position(last)) > 0) {
				last = o
			}
		}
	}
}

// queuedAt returns the position at which an acquire was queued, or nil if that is not known.
func queuedAt(o *history.Op) *history.Position {
	if o.Wait == 0 {
		return o.At
	}
	return o.Queued
}

func sameOwner(a, b *history.Op) bool { return a.Session == b.Session && a.Owner == b.Owner }
