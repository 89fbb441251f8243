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
	lastAcked  int64 // call time of the last acknowledged operation
	knownEnded int64 // first response saying that it has ended; MaxInt64 if none
	closed     bool  // a close was acknowledged
	closeCall  int64 // call time of that close
	lastAnswer int64 // last response to its client; MaxInt64 if one is missing
	held       int   // unreleased grants
	killed     int64 // without a TTL: the earliest possible end; MaxInt64 if it never ended
}

// earliestEnd returns the earliest time at which the session may expire: one TTL, less the
// tolerated drift, after the last acknowledged call. A session without a TTL ends only when the
// history says so.
func (s *lifetime) earliestEnd() int64 {
	if s.ttl == 0 {
		return s.killed
	}
	return s.lastAcked + int64(float64(s.ttl)*(1-drift))
}

// lifetimes returns the lifetime of each session. Every command that reaches the state machine
// renews the session.
func lifetimes(h history.History) map[uint64]*lifetime {
	all := make(map[uint64]*lifetime)
	for i := range h {
		if o := &h[i]; o.Kind == history.Open && o.Status == history.OK {
			all[o.Session] = &lifetime{
				ttl: o.TTL, client: o.Client, lastAcked: o.Call, knownEnded: math.MaxInt64, killed: math.MaxInt64,
			}
		}
	}
	for i := range h {
		o := &h[i]
		s := all[o.Session]
		s.note(o)
		switch {
		case s == nil || o.Status == history.Unknown:
		case o.Kind == history.Close && o.Code == history.NoSession:
			// An earlier attempt might have closed the session, or it might have expired.
		case o.Kind == history.Ended:
			s.killed, s.knownEnded = o.Call, min(s.knownEnded, o.Return)
		case o.Status == history.Fail && o.Code == history.NoSession:
			s.knownEnded = min(s.knownEnded, o.Return)
		case o.Kind == history.Close && o.Status == history.OK:
			s.closed, s.closeCall = true, o.Call
		case o.Status == history.Fail && o.At == nil:
			// A node rejected it before it reached the state machine, so it renewed nothing.
		case o.Kind != history.Loss && o.Kind != history.Inspect: // an inspection belongs to no session
			s.lastAcked = max(s.lastAcked, o.Call)
		}
	}
	return all
}

// note counts the grants of the session.
func (s *lifetime) note(o *history.Op) {
	if s == nil {
		return
	}
	s.lastAnswer = max(s.lastAnswer, o.End())
	switch {
	case o.Status != history.OK:
	case o.Kind == history.Acquire:
		s.held++
	case o.Kind == history.Release:
		s.held--
	}
}

// addExpiries adds an Ended operation for each session that might have expired. Its interval runs
// from earliestEnd to the first response saying that the session has ended, so a premature expiry
// makes the history non-linearizable. The findings are sessions for which that interval is empty.
func addExpiries(h history.History) (history.History, []Finding) {
	var found []Finding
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
		kept = append(kept, o)
	}
	all := lifetimes(h)
	for _, id := range slices.Sorted(maps.Keys(all)) {
		s := all[id]
		if s.closed && s.knownEnded < s.closeCall {
			found = append(found, Finding{What: fmt.Sprintf("session %d was closed by its client after it had ended", id)})
		}
		earliest := s.earliestEnd()
		if s.closed || earliest == math.MaxInt64 {
			continue
		}
		if s.knownEnded == math.MaxInt64 && s.lastAnswer <= earliest && s.held == 0 {
			continue // no effect, and there are thousands if each lock is a session
		}
		end := history.Op{
			ID: next, Client: s.client, Kind: history.Ended, Session: id, Call: earliest, Status: history.Unknown,
		}
		next++
		if s.knownEnded < math.MaxInt64 {
			end.Status, end.Return = history.OK, s.knownEnded
			if s.knownEnded < earliest {
				what := "session %d had %.3f s of its TTL left when it ended"
				if s.ttl == 0 {
					what = "session %d ended %.3f s before it was killed"
				}
				found = append(found, Finding{What: fmt.Sprintf(what, id, float64(earliest-s.knownEnded)/1e9)})
				end.Call = s.knownEnded
			}
		}
		kept = append(kept, end)
	}
	return kept, found
}
