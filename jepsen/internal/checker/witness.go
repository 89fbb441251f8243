package checker

import (
	"fmt"
	"math"
	"slices"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/model"
)

// Witness is the result of checking the order that the service reports.
type Witness struct {
	Verdict  verdict.Verdict
	Ops      int // operations with a position
	Findings []Finding
}

// findingsMax limits the number of findings, because one bug tends to cause many.
const findingsMax = 20

// Witnessed checks every operation at the position that the service reports for it, in about the
// time that it takes to sort them:
//
//   - Positions respect real time.
//   - In position order, the model allows every response. Operations without a position (session
//     ends, calls without a response) are inserted where they are first needed, if they can be
//     there.
//   - Waiters are granted in FIFO order.
//   - A lock's value is the last one stored.
//   - A try fails, or a wait times out, only if the lock is held.
//
// A disconnected waiter is an exception to the order, and can keep a free lock from being granted.
//
// Unlike Linearizable, it handles histories of any length and detects when only some of a session's
// locks outlive it. A service that reports false positions can deceive it, but cannot deceive
// Linearizable.
func Witnessed(h history.History) Witness {
	w, ops := witnessOf(h)
	out := Witness{Verdict: verdict.Pass, Ops: ops, Findings: w.found}
	if len(w.found) > 0 {
		out.Verdict = verdict.Violated
	}
	return out
}

// witnessOf replays a history, and returns the witness and the number of operations with a
// position.
func witnessOf(h history.History) (w *witness, positions int) {
	h = addLapses(resolveGrants(h))
	clearInheritedTokens(h)
	w = &witness{
		rules:     model.Rules{TokensPerName: tokensPerName(h), Tickets: h.Tickets()},
		lifetimes: lifetimes(h), lastAlive: make(map[uint64]history.Position), lastHeld: make(map[uint64]history.Position),
		single: singleNames(h), uncertain: make(map[string][]uncertainty), order: make(map[opKey]int),
		lastValid: make(map[uint64]history.Position),
	}
	h = withoutUncertainStages(h)
	var ops []*history.Op
	for i := range h {
		o := &h[i]
		switch {
		case o.Kind == history.Acquire && o.Code == history.Abandoned:
			if over := w.addAbandoned(o); over != nil {
				ops = append(ops, over)
			}
		case o.Kind == history.Lapse:
			w.unknown = append(w.unknown, o)
		case o.Indeterminate() || o.At == nil && o.Status == history.OK:
			if o.Kind == history.Acquire || o.Kind == history.Release || o.Kind == history.Loss || o.Kind == history.Close {
				unknown := *o
				unknown.Status = history.Unknown // its outcome or its position is unknown
				w.unknown = append(w.unknown, &unknown)
				w.noteUncertain(o)
			}
		case o.At != nil:
			ops = append(ops, o)
			if o.Disconnected {
				w.noteBlocking(o, o.Return)
			}
		}
	}
	slices.SortStableFunc(ops, func(a, b *history.Op) int { return position(a).Compare(position(b)) })
	w.noteSeen(ops)
	w.checkRealTime(ops)
	w.checkFairness(ops)
	w.checkValues(h, ops)
	for _, o := range ops {
		w.checkRefusal(o)
		w.apply(o)
	}
	return w, len(ops)
}

// clearInheritedTokens makes a token unknown if its acquire might have reentered one with an
// unknown outcome. Such a token was issued at an unknown position, perhaps long before the witness
// inserts that acquire, so only the search can check it.
func clearInheritedTokens(h history.History) {
	unknown := make(map[uint64][]*history.Op) // by session
	for i := range h {
		if u := &h[i]; u.Kind == history.Acquire && u.Indeterminate() && u.Code != history.Abandoned {
			unknown[u.Session] = append(unknown[u.Session], u)
		}
	}
	for i := range h {
		o := &h[i]
		if o.Kind != history.Acquire || len(o.Tokens) != len(o.Wants) {
			continue
		}
		for j, want := range o.Wants {
			reenters := func(u *history.Op) bool {
				return sameOwner(u, o) && u.Call <= o.Return && slices.Contains(u.Wants, want)
			}
			if want.Mode != history.Permits && slices.ContainsFunc(unknown[o.Session], reenters) {
				o.Tokens = slices.Clone(o.Tokens) // shared with the recorded history
				o.Tokens[j] = 0
			}
		}
	}
}

// position returns where an operation took effect. An inspection sees the state after a whole log
// entry.
func position(o *history.Op) history.Position {
	if o.Kind == history.Inspect {
		return history.Position{Index: o.At.Index, Order: math.MaxUint32}
	}
	return *o.At
}

// A witness replays a history in position order.
type witness struct {
	rules     model.Rules
	state     model.State
	lifetimes map[uint64]*lifetime
	unknown   []*history.Op               // unpositioned operations not yet applied
	lastAlive map[uint64]history.Position // session -> last position at which it was alive
	lastHeld  map[uint64]history.Position // token -> last position at which it was held
	lastValid map[uint64]history.Position // ticket key -> last position at which it had its locks
	single    map[string]bool             // see singleNames
	uncertain map[string][]uncertainty
	order     map[opKey]int // the order in which operations were applied
	found     []Finding
}

// noteSeen records where each session, token and ticket is last seen, so that none is ended
// earlier.
func (w *witness) noteSeen(ops []*history.Op) { // sorted by position
	for _, o := range ops {
		at := position(o)
		if o.Kind != history.Inspect { // an inspection belongs to no session
			w.lastAlive[o.Session] = at
		}
		for _, h := range o.Holders {
			w.lastAlive[h.Session], w.lastHeld[h.Token], w.lastValid[h.Stage] = at, at, at
		}
		if o.Resumes() && (o.Status == history.OK || o.Code == history.Busy) {
			w.lastValid[w.rules.Tickets.Of(o.Stage).Key] = at
		}
	}
}

// mayBeGone reports whether something last seen at p might have ended before o.
func mayBeGone(p history.Position, o *history.Op) bool { return p.Compare(position(o)) < 0 }

func (w *witness) report(what string, ops ...*history.Op) {
	if len(w.found) >= findingsMax {
		return
	}
	f := Finding{What: what}
	for _, o := range ops {
		if o.Kind != "" { // not the initial value of checkValues
			f.Ops = append(f.Ops, o.ID)
		}
	}
	w.found = append(w.found, f)
}

// apply applies an operation at its position, after any unpositioned operations that it needs.
func (w *witness) apply(o *history.Op) {
	switch {
	case o.Kind == history.Open || o.Kind == history.Renew:
		return
	case o.Kind == history.Release && o.Code == history.Abandoned:
		w.applyAbandon(o)
		return
	case o.Resumes() && o.Code == history.Busy && w.mayBeHeld(o.Wants[0].Name, o):
		return
	case w.step(o):
		return
	}
	if w.explain(o) {
		return
	}
	w.report(fmt.Sprintf("%s, at %v, is impossible: %s", o, o.At, w.state.Describe(o.Names()...)), o)
}
