package checker

import (
	"maps"
	"math/bits"
	"slices"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/model"
)

// candidatesMax limits the number of candidates whose subsets are searched exhaustively.
const candidatesMax = 10

// explain applies o after the fewest candidate operations that make it valid.
func (w *witness) explain(o *history.Op) bool {
	all := w.candidates(o)
	searched := all[:min(len(all), candidatesMax)]
	masks := make([]uint, 1<<len(searched))
	for i := range masks {
		masks[i] = uint(i)
	}
	slices.SortStableFunc(masks, func(a, b uint) int { return bits.OnesCount(a) - bits.OnesCount(b) })
	for _, mask := range masks {
		var chosen []*history.Op
		for i, u := range searched {
			if mask&(1<<i) != 0 {
				chosen = append(chosen, u)
			}
		}
		if w.applyAfter(chosen, o) {
			return true
		}
	}
	return len(all) > len(searched) && w.applyAfter(all, o)
}

func (w *witness) applyAfter(others []*history.Op, o *history.Op) bool {
	next, ok := w.after(others, o)
	if !ok {
		return false
	}
	w.state = next
	for _, u := range others {
		w.noteOrder(u)
		w.removeUnknown(u)
	}
	w.noteOrder(o)
	return true
}

// noteOrder records that o is the next operation in the witness's order.
func (w *witness) noteOrder(o *history.Op) { w.order[keyOf(o)] = len(w.order) }

// after returns the state after applying others and then o.
func (w *witness) after(others []*history.Op, o *history.Op) (model.State, bool) {
	state := w.state
	for _, u := range others {
		if next, ok := w.rules.Step(state, u); ok {
			state = next
		}
	}
	return w.rules.Step(state, o)
}

// step applies o if the model allows its response in the current state.
func (w *witness) step(o *history.Op) bool {
	next, ok := w.rules.Step(w.state, o)
	if ok {
		w.state = next
		w.noteOrder(o)
	}
	return ok
}

// candidates returns the unpositioned releases, session ends and acquires on o's locks that might
// have preceded o, in an order in which each can take effect.
func (w *witness) candidates(o *history.Op) (all []*history.Op) {
	seen := make(map[uint64]bool)
	for _, h := range o.Holders {
		seen[h.Session] = true
	}
	names := o.Names()
	var acquires []*history.Op
	for _, u := range w.unknown {
		// In another recorder's history, a session can continue after an unanswered acquire.
		own := u.Session == o.Session && u.Code != history.Abandoned
		if u.Kind == history.Acquire && u.Call <= o.Return && (seen[u.Session] || own) {
			acquires = append(acquires, u)
			names = append(names, u.Names()...)
		}
	}
	holders := map[uint64]bool{o.Session: true} // a release need not name its locks
	for _, name := range names {
		for _, session := range w.state.Holders(name) {
			holders[session] = true
		}
	}
	for _, u := range w.unknown {
		if u.Kind == history.Acquire || u.Call > o.Return || !holders[u.Session] {
			continue
		}
		if u.Kind == history.Close && mayBeGone(w.lastAlive[u.Session], o) || u.UsesGrant() && w.mayBeReleased(u, o) {
			all = append(all, u)
		}
	}
	for _, session := range slices.Sorted(maps.Keys(holders)) {
		s := w.lifetimes[session]
		if s == nil || s.closed != nil || !mayBeGone(w.lastAlive[session], o) {
			continue
		}
		if s.earliestEnd() <= o.Return {
			all = append(all, &history.Op{Kind: history.Ended, Session: session, Status: history.OK})
		}
	}
	return slices.Concat(all, w.lapsesBefore(o, names), acquires)
}

// mayBeReleased reports whether the release u might have preceded o, which requires that its grant
// is not seen at o or later.
func (w *witness) mayBeReleased(u, o *history.Op) bool {
	// Releasing an abandoned acquire that holds nothing does not help, and is needed later.
	if u.Code == history.Abandoned && !w.state.Holds(u.Session, u.Grant) {
		return false
	}
	for _, token := range w.state.Tokens(u.Session, u.Grant) {
		if token != 0 && !mayBeGone(w.lastHeld[token], o) {
			return false
		}
	}
	return true
}

func (w *witness) removeUnknown(u *history.Op) {
	if at := slices.Index(w.unknown, u); at >= 0 {
		w.unknown = slices.Delete(w.unknown, at, at+1)
	}
}
