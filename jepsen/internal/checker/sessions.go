package checker

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/lockd-io/lockd/jepsen/history"
)

// A lifetime holds the known bounds on when a session was alive.
type lifetime struct {
	ttl        int64
	client     int
	acked      *history.Op // the acknowledged operation that was called last
	alive      *history.Op // likewise among the successful acquires, renewals and closes
	ended      *history.Op // the first response saying that it has ended, other than a close
	closed     *history.Op // the first acknowledged close
	mayClose   int64       // first call of a close with an unknown outcome; MaxInt64 if none
	lastAnswer int64       // last response to its client; MaxInt64 if one is missing
	held       int         // unreleased grants
	killed     int64       // without a TTL: the earliest possible end; MaxInt64 if it never ended
}

// earliestEnd returns the earliest time at which the session may expire: one TTL, less the
// tolerated drift, after the last acknowledged call. A session without a TTL ends only when the
// history says so.
func (s *lifetime) earliestEnd() int64 {
	if s.ttl == 0 {
		return s.killed
	}
	life := int64(float64(s.ttl) * (1 - drift))
	return min(s.acked.Call, math.MaxInt64-life) + life // saturates
}

// lifetimes returns the lifetime of each session. Every command that reaches the state machine
// renews the session.
func lifetimes(h history.History) map[uint64]*lifetime {
	all := make(map[uint64]*lifetime)
	for i := range h {
		o := &h[i]
		if o.Kind == history.Inspect || o.Kind == history.Lapse || o.Kind == history.Open && o.Status != history.OK {
			continue // these have no session
		}
		if o.Kind == history.Kill {
			continue // the session can outlive its process
		}
		if all[o.Session] == nil {
			all[o.Session] = &lifetime{client: o.Client, mayClose: math.MaxInt64, killed: math.MaxInt64}
		}
		all[o.Session].count(o)
		all[o.Session].bound(o)
	}
	return all
}

// bound records what o says about the end of the session.
func (s *lifetime) bound(o *history.Op) {
	switch {
	case o.Kind == history.Ended:
		s.killed = o.Call
		if o.Status == history.OK {
			s.ended = firstReturned(s.ended, o)
		}
	case o.Kind == history.Close && o.Indeterminate():
		// With NoSession, an earlier attempt might have closed the session.
		s.mayClose = min(s.mayClose, o.Call)
	case o.Status == history.Unknown || o.Kind == history.Loss:
	case o.Code == history.NoSession:
		s.ended = firstReturned(s.ended, o)
	case o.Status == history.Fail && o.At == nil:
		// A node rejected it before it reached the state machine, so it renewed nothing.
	default:
		s.acked = lastCalled(s.acked, o)
	}
	switch {
	case o.Status != history.OK:
	case o.Kind == history.Open:
		s.ttl = o.TTL
	case o.Kind == history.Renew || o.Kind == history.Acquire:
		s.alive = lastCalled(s.alive, o)
	case o.Kind == history.Close:
		s.alive = lastCalled(s.alive, o)
		s.closed = firstReturned(s.closed, o)
	}
}

// firstReturned returns the operation with the earlier response. Either can be nil.
func firstReturned(a, b *history.Op) *history.Op {
	if a == nil || b != nil && b.Return < a.Return {
		return b
	}
	return a
}

// lastCalled returns the operation with the later call. a can be nil.
func lastCalled(a, b *history.Op) *history.Op {
	if a == nil || b.Call > a.Call {
		return b
	}
	return a
}

// count counts the grants of the session.
func (s *lifetime) count(o *history.Op) {
	s.lastAnswer = max(s.lastAnswer, o.End())
	switch {
	case o.Status != history.OK:
	case o.Kind == history.Acquire:
		s.held++
	case o.Kind == history.Release || o.Kind == history.Detach:
		s.held--
	}
}

// addExpiries adds an Ended operation for each session that might have expired. Its interval runs
// from earliestEnd to the first response saying that the session has ended, so a premature expiry
// makes the history non-linearizable. The findings are sessions for which that interval is empty.
func addExpiries(h history.History) (history.History, []Finding) {
	var found []Finding
	all := lifetimes(h)
	next := 0
	kept := make(history.History, 0, len(h))
	for i := range h {
		next = max(next, h[i].ID+1)
		if h[i].Kind == history.Ended {
			continue
		}
		o := h[i]
		if o.Indeterminate() {
			o.Status = history.Unknown // the lifetime records that the session had ended by then
		}
		if o.Kind == history.Close {
			all[o.Session].postpone(&o)
		}
		kept = append(kept, o)
	}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		s := all[id]
		found = append(found, s.check()...)
		earliest := s.earliestEnd()
		end := history.Op{
			ID: next, Client: s.client, Kind: history.Ended, Session: id, Call: earliest, Status: history.Unknown,
		}
		switch {
		case s.closed != nil && firstReturned(s.closed, s.ended) == s.closed:
			continue
		case s.closed != nil: // another response shows that the close had already taken effect
			end.Call = s.ended.Return
			end.Status, end.Return = history.OK, s.ended.Return
		case s.ended != nil:
			end.Call = min(earliest, s.mayClose, s.ended.Return)
			end.Status, end.Return = history.OK, s.ended.Return
		case earliest == math.MaxInt64, s.lastAnswer <= earliest && s.held == 0:
			continue // no effect, and there are thousands if each lock is a session
		}
		next++
		s.postpone(&end)
		kept = append(kept, end)
	}
	return kept, found
}

// postpone makes an end of the session follow its last renewal, which is in no part.
func (s *lifetime) postpone(end *history.Op) {
	if s.alive != nil && s.alive.Call <= end.End() {
		end.Call = max(end.Call, s.alive.Call)
	}
}

// check returns a finding if the session ended too early, or was used after its end.
func (s *lifetime) check() []Finding {
	if end := firstReturned(s.ended, s.closed); end != nil && s.alive != nil && end.Return < s.alive.Call {
		what := fmt.Sprintf("Client %d's session had ended by %s, but its later %s succeeded at %s.",
			s.alive.Client, instant(end.Return), s.alive.Kind, instant(s.alive.Return))
		return []Finding{{What: what, Ops: []int{s.alive.ID, end.ID}}}
	}
	if s.ended == nil || s.closed != nil || s.ended.Return >= min(s.earliestEnd(), s.mayClose) {
		return nil
	}
	if s.ttl == 0 {
		what := fmt.Sprintf("Client %d's session has no TTL, but had ended by %s, before it was killed or closed.",
			s.ended.Client, instant(s.ended.Return))
		return []Finding{{What: what, Ops: []int{s.ended.ID}}}
	}
	what := fmt.Sprintf("Client %d lost its session too early. Its %s at %s kept the session alive for %s, "+
		"but at %s the service reported that it had ended, with %s of its TTL left.",
		s.ended.Client, s.acked.Kind, instant(s.acked.Call), instant(s.ttl),
		instant(s.ended.Return), instant(s.acked.Call+s.ttl-s.ended.Return))
	return []Finding{{What: what, Ops: []int{s.ended.ID, s.acked.ID}}}
}
