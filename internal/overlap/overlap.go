// Package overlap checks the two safety properties of a lock: conflicting holds do not overlap, and
// their fencing tokens increase. The load generator checks holds as they happen, and the checkers
// of package jepsen check recorded ones. Each caller decides which conflicts have an excuse.
package overlap

import "math"

// Open is the To of a hold that has not ended yet.
const Open = math.MaxInt64

// A Hold is an interval in which a client relied on a lock.
type Hold[R any] struct {
	Record    *R    // what else the caller knows about it; nil only in the zero Hold, which means none
	From, To  int64 // on any one clock; To is the first instant after the hold
	Token     uint64
	Tokenless bool
	Shared    bool // it does not conflict with other shared holds
}

// Overlaps reports whether h had not ended when a later, conflicting hold began.
func (h Hold[R]) Overlaps(later Hold[R]) bool { return h.conflicts(later) && later.From < h.To }

// Outranks reports whether a later, conflicting hold fails to exceed h's token.
func (h Hold[R]) Outranks(later Hold[R]) bool {
	return h.conflicts(later) && !h.Tokenless && !later.Tokenless && later.Token <= h.Token
}

func (h Hold[R]) conflicts(other Hold[R]) bool {
	return h.Record != nil && (!h.Shared || !other.Shared)
}

// A Checker compares a hold with all earlier holds of its lock, in constant time and space. The
// zero value is ready to use. It is not safe for concurrent use.
type Checker[R any] struct{ all, exclusive extremes[R] }

// extremes are the only holds of a set that a later hold must be compared with.
type extremes[R any] struct {
	last    Hold[R] // ends last; the newest, if several do
	highest Hold[R] // has the highest token; the oldest, if several do
}

// Check returns an added hold that overlaps h, and one that outranks it. Either can be zero. h must
// not begin before any added hold.
func (c *Checker[R]) Check(h Hold[R]) (overlapping, outranking Hold[R]) {
	earlier := &c.all
	if h.Shared {
		earlier = &c.exclusive
	}
	if earlier.last.Overlaps(h) {
		overlapping = earlier.last
	}
	if earlier.highest.Outranks(h) {
		outranking = earlier.highest
	}
	return overlapping, outranking
}

// Add records a hold.
func (c *Checker[R]) Add(h Hold[R]) {
	c.all.add(h)
	if !h.Shared {
		c.exclusive.add(h)
	}
}

func (e *extremes[R]) add(h Hold[R]) {
	if e.last.Record == nil || h.To >= e.last.To {
		e.last = h
	}
	if !h.Tokenless && (e.highest.Record == nil || h.Token > e.highest.Token) {
		e.highest = h
	}
}

// End ends an Open hold, which must be exclusive: a Checker remembers only the newest open hold.
func (c *Checker[R]) End(record *R) {
	if c.all.last.Record == record {
		c.all.last = Hold[R]{}
		c.exclusive.last = Hold[R]{}
	}
}
