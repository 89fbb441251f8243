package checker

import (
	"math"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/model"
)

// A tenure is an acquire of one lock, with the bounds on its hold that are true in every order.
type tenure struct {
	*history.Op
	want   history.LockSpec
	token  uint64      // 0 if unknown
	mayEnd *history.Op // the first call that might have ended the hold, or nil
	ended  *history.Op // the first response by which it had certainly ended, or nil
	denied *history.Op // the first "not held" response to a call made after the grant, or nil
}

// newTenure returns the tenure of acquire.Wants[i], given the operations of its session.
func newTenure(acquire *history.Op, i int, session []*history.Op) *tenure {
	t := &tenure{Op: acquire, want: acquire.Wants[i]}
	if len(acquire.Tokens) > 0 {
		t.token = acquire.Tokens[i]
	}
	var released *history.Op
	unique := true // no other acquire has this grant ID
	for _, o := range session {
		if o.UsesGrant() && o.Code == history.NotHeld && o.Grant == t.Grant && t.End() < o.Call {
			t.denied = firstReturned(t.denied, o)
		}
		switch {
		case o == acquire || model.ReadOnly(o) || o.Kind == history.Finish || !endsSession(o) && o.Grant != t.Grant:
			continue
		case o.Kind == history.Acquire:
			unique = false
			continue
		case o.Status == history.Unknown:
		case endsSession(o):
			t.ended = firstReturned(t.ended, o)
		case o.Return < t.Call:
			continue
		default:
			released = firstReturned(released, o)
		}
		if t.mayEnd == nil || o.Call < t.mayEnd.Call {
			t.mayEnd = o
		}
	}
	if unique {
		t.ended = firstReturned(t.ended, released)
	}
	return t
}

// heldUntil returns the time before which a granted lock cannot have been freed.
func (t *tenure) heldUntil() int64 {
	if t.mayEnd == nil {
		return math.MaxInt64
	}
	return t.mayEnd.Call
}

// heldThroughout reports whether the lock was certainly held from o's call to its response.
func (t *tenure) heldThroughout(o *history.Op) bool {
	return t.Status == history.OK && t.Return < o.Call && o.Return < t.heldUntil()
}

// heldAt reports whether the lock was certainly held just after a time.
func (t *tenure) heldAt(at int64) bool {
	return t.Status == history.OK && t.Return <= at && at < t.heldUntil()
}

// forgottenBy reports whether the service wrongly denied the hold, to a call made by a time.
func (t *tenure) forgottenBy(at int64) bool {
	return t.denied != nil && t.denied.Call <= at && t.heldThroughout(t.denied)
}

// mayOverlap reports whether the lock might have been held between o's call and its response.
func (t *tenure) mayOverlap(o *history.Op) bool {
	return t.Call <= o.Return && (t.ended == nil || o.Call <= t.ended.Return)
}
