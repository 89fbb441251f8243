package checker

import (
	"cmp"
	"math"
	"slices"

	"github.com/anishathalye/porcupine"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/model"
)

// search reports whether a part is linearizable.
//
// Porcupine tries every subset of concurrent operations, even if they change nothing, so 25 refused
// tries would cost 2^25 steps. It is therefore given an equivalent problem without those choices:
//
//   - Operations that cannot matter are omitted (see relevant).
//   - A read-only operation becomes two instants, its call and its response. Some state between
//     them must allow the response.
//   - An operation without a response either grants or frees a lock, or comes after all responses.
func search(rules model.Rules, part history.History, b bounds) porcupine.CheckResult {
	part = relevant(rules, part)
	last := lastEnds(part)
	m := porcupine.Model{
		Init: func() any { return searchState{} },
		Step: func(state, input, _ any) (bool, any) {
			next, ok := state.(searchState).after(rules, input.(move), last[input.(move).op])
			return ok, next
		},
		Equal: func(a, b any) bool { return a.(searchState).equal(b.(searchState)) },
		Hash:  func(s any) uint64 { return s.(searchState).locks.Hash() },
	}
	return checkInPieces(m, moves(part), b)
}

// A move is a step of the search.
type move struct {
	kind moveKind
	op   *history.Op
}

type moveKind int

const (
	_ moveKind = iota
	change
	beginRead
	endRead
	finish // follows the last response
)

// moves returns the moves of a part. Their times are ranks, so no two instants are concurrent.
func moves(part history.History) (all []porcupine.Operation) {
	events := make([]event, 0, 2*len(part))
	for i := range part {
		events = append(events, event{time: part[i].Call, op: i, begins: true})
		events = append(events, event{time: part[i].End(), rank: 2, op: i, ends: true})
	}
	slices.SortStableFunc(events, func(a, b event) int {
		return cmp.Or(cmp.Compare(a.time, b.time), cmp.Compare(a.rank, b.rank))
	})
	add := func(m move, from, to int) {
		all = append(all, porcupine.Operation{Input: m, Call: int64(from), Return: int64(to)})
	}
	called := make([]int, len(part))
	for at, e := range events {
		switch o := &part[e.op]; {
		case e.begins:
			called[e.op] = at
		case model.ReadOnly(o):
			add(move{beginRead, o}, called[e.op], called[e.op])
			add(move{endRead, o}, at, at)
		case e.time == math.MaxInt64:
			add(move{change, o}, called[e.op], len(events)+1)
		default:
			add(move{change, o}, called[e.op], at)
		}
	}
	add(move{kind: finish}, len(events), len(events))
	return all
}

// lastEnds returns the ends of sessions that no acquire and no other close can follow. A state need
// not remember those, or its size would grow with the history.
func lastEnds(part history.History) map[*history.Op]bool {
	dependents := make(map[uint64][]*history.Op) // by session
	for i := range part {
		if o := &part[i]; o.Kind == history.Acquire || o.Kind == history.Close {
			dependents[o.Session] = append(dependents[o.Session], o)
		}
	}
	last := make(map[*history.Op]bool)
	for i := range part {
		if end := &part[i]; endsSession(end) {
			mayFollow := func(o *history.Op) bool { return o != end && o.End() >= end.Call }
			last[end] = !slices.ContainsFunc(dependents[end.Session], mayFollow)
		}
	}
	return last
}

// A searchState is immutable.
type searchState struct {
	locks    model.State
	reads    []*history.Op // in flight, and not allowed by any state since their call
	finished bool
}

func (s searchState) equal(t searchState) bool {
	return s.finished == t.finished && slices.Equal(s.reads, t.reads) && s.locks.Equal(t.locks)
}

func (s searchState) after(rules model.Rules, m move, isLastEnd bool) (searchState, bool) {
	switch {
	case s.finished || m.kind == finish:
		return searchState{finished: true}, true
	case m.kind == endRead:
		return s, !slices.Contains(s.reads, m.op)
	}
	locks, ok := rules.Step(s.locks, m.op)
	if m.kind == beginRead {
		if !ok {
			s.reads = append(slices.Clip(s.reads), m.op)
		}
		return s, true
	}
	if !ok || m.op.Status == history.Unknown && !s.locks.ChangesLocks(locks) {
		return s, false
	}
	if isLastEnd {
		locks = locks.Forget(m.op.Session)
	}
	reads := slices.DeleteFunc(slices.Clone(s.reads), func(read *history.Op) bool {
		_, allowed := rules.Step(locks, read)
		return allowed
	})
	return searchState{locks: locks, reads: reads}, true
}

// relevant returns a part without the operations that cannot affect its verdict.
func relevant(rules model.Rules, part history.History) history.History {
	part = slices.DeleteFunc(slices.Clone(part), func(o history.Op) bool { return rules.Ignores(&o) })
	return withoutIdleEnds(withoutUnobserved(part))
}

// withoutUnobserved removes the unanswered and abandoned acquires that no response can depend on.
// Such an acquire need not have been granted, so it only matters if it can explain a refusal, an
// inspection, or a success of its own session, or can let that session change a detached hold. A
// resume of a parked grant always matters: it replaces the tokens, and can end an earlier ticket.
func withoutUnobserved(part history.History) history.History {
	var refusals []*history.Op
	parks := parkedStages(part)
	observers := make(map[uint64][]*history.Op) // by session
	for i := range part {
		o := &part[i]
		switch {
		case o.Kind == history.Acquire && o.Code == history.Busy:
			refusals = append(refusals, o)
		case o.Status == history.OK && (o.Kind == history.Acquire || o.UsesGrant()), changesDetached(o):
			observers[o.Session] = append(observers[o.Session], o)
		}
		for _, h := range o.Holders {
			observers[h.Session] = append(observers[h.Session], o)
		}
	}
	kept := make(history.History, 0, len(part))
	for _, o := range part {
		overlaps := func(other *history.Op) bool { return other.Call <= o.End() && o.Call <= other.End() }
		optional := o.Code == history.Abandoned || o.Kind == history.Acquire && o.Status == history.Unknown
		optional = optional && !parks[o.Stage]
		if !optional || slices.ContainsFunc(refusals, overlaps) || slices.ContainsFunc(observers[o.Session], overlaps) {
			kept = append(kept, o)
		}
	}
	return kept
}

// withoutIdleEnds removes the end of each session that had released everything by then, and did
// nothing afterward.
func withoutIdleEnds(part history.History) history.History {
	sessions := make(map[uint64]lifetime)
	closes := make(map[uint64]int)
	for i := range part {
		switch o := &part[i]; {
		case o.Kind == history.Close:
			closes[o.Session]++ // only one can succeed
		case !endsSession(o) && !model.ReadOnly(o):
			s := sessions[o.Session]
			s.count(o)
			sessions[o.Session] = s
		}
	}
	return slices.DeleteFunc(part, func(o history.Op) bool {
		s := sessions[o.Session]
		return endsSession(&o) && s.held == 0 && s.lastAnswer < o.Call && closes[o.Session] < 2
	})
}

func endsSession(o *history.Op) bool { return o.Kind == history.Close || o.Kind == history.Ended }
