package checker

import (
	"cmp"
	"math"
	"slices"

	"github.com/anishathalye/porcupine"

	"github.com/lockd-io/lockd/jepsen/history"
)

// An opKey identifies an operation in the witness's order: a session's end by the session, an
// abandoned acquire's release by its grant, and any other operation by its ID.
type opKey struct {
	kind history.Kind
	of   uint64
}

func keyOf(o *history.Op) opKey {
	switch {
	case o.Kind == history.Ended:
		return opKey{o.Kind, o.Session}
	case o.Kind == history.Release && o.Code == history.Abandoned:
		return opKey{o.Kind, o.Grant}
	}
	return opKey{o.Kind, uint64(o.ID)}
}

// An event is the start of an operation's interval, its end, or both.
type event struct {
	time         int64
	rank         int // tiebreak: 0 begins, 1 begins and ends, 2 ends
	op           int
	begins, ends bool
}

// narrowed shrinks the intervals of a part's operations to match the witness's order. Each
// operation in that order gets a single instant, and those that the witness did not need move to
// the end of their intervals. This leaves the search almost no choices. Any order that it finds is
// valid for the part, because each instant lies between call and response. Finding none proves
// nothing. narrowed returns false if the witness's order contradicts real time.
func narrowed(part history.History, order map[opKey]int) ([]porcupine.Operation, bool) {
	var known []int
	for i := range part {
		if _, is := order[keyOf(&part[i])]; is {
			known = append(known, i)
		}
	}
	slices.SortFunc(known, func(a, b int) int {
		return cmp.Compare(order[keyOf(&part[a])], order[keyOf(&part[b])])
	})
	moments := make(map[opKey]int64, len(known))
	events := make([]event, 0, 2*len(part))
	now := int64(math.MinInt64)
	for _, i := range known {
		o := &part[i]
		switch {
		case o.End() >= now:
			now = max(now, o.Call)
		case o.Kind == history.Ended:
			continue // known to have ended before the witness needed it to
		default:
			return nil, false
		}
		moments[keyOf(o)] = now
		events = append(events, event{now, 1, i, true, true})
	}
	for i := range part {
		o := &part[i]
		if _, is := moments[keyOf(o)]; is {
			continue
		}
		begin := event{o.Call, 0, i, true, false}
		switch {
		case o.Kind == history.Ended || o.End() == math.MaxInt64:
			begin.time = o.End()
		case o.Code == history.Abandoned: // it was not granted before its release
			begin.time, begin.rank = max(o.Call, moments[opKey{history.Release, o.Grant}]), 1
		}
		events = append(events, begin, event{o.End(), 2, i, false, true})
	}
	slices.SortStableFunc(events, func(a, b event) int {
		return cmp.Or(cmp.Compare(a.time, b.time), cmp.Compare(a.rank, b.rank))
	})
	ops := make([]porcupine.Operation, len(part))
	for at, e := range events {
		o := &ops[e.op]
		o.ClientId, o.Input = part[e.op].Client, &part[e.op]
		if e.begins {
			o.Call = int64(at)
		}
		if e.ends {
			o.Return = int64(at)
		}
	}
	return ops, true
}
