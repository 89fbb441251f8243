package fsm

import "github.com/lockd-io/lockd/fsm/api"

// A client can retry or abandon any of its earlier acquires. Finding that acquire's effect means
// scanning the session's grants and events. There can be 65,536 of each, and thousands of such
// commands in an entry, so the first one builds an index that lasts for the entry.

// A seqIndex maps an acquire's seq to its grant and event, for one session.
type seqIndex struct {
	// grants is nil until it is needed. Every command that another has overtaken needs only events,
	// and a session that releases many locks at a time sends thousands of those.
	grants map[api.Seq]api.GrantID
	events map[api.Seq]api.EventID
}

// seqIndexOf returns a session's index, or nil if a scan is faster.
func (s *State) seqIndexOf(ss *session) *seqIndex {
	n, size := s.seqIndexes[ss.id], int(ss.grants)+len(ss.events)
	if n != nil {
		return n
	}
	if size > standardSteps.scan { // charge the same under a test's limits
		s.steps += size
	}
	if size <= s.budget.scan {
		return nil
	}
	n = &seqIndex{events: make(map[api.Seq]api.EventID)}
	for _, e := range ss.events {
		if e.kind == api.OutcomeGranted {
			n.events[e.seq] = e.id
		}
	}
	s.seqIndexes[ss.id] = n
	return n
}

// indexGrant adds a new grant to its session's index, if there is one.
func (s *State) indexGrant(g *grant) {
	if len(s.seqIndexes) > 0 && s.seqIndexes[g.session] != nil && s.seqIndexes[g.session].grants != nil {
		s.seqIndexes[g.session].grants[g.seq] = g.id
	}
}

// endOfWait returns the unacknowledged event that ended a wait, or nil.
func (s *State) endOfWait(ss *session, seq api.Seq) *event {
	if n := s.seqIndexOf(ss); n != nil {
		id, found := n.events[seq]
		if !found || len(ss.events) == 0 || id < ss.events[0].id {
			return nil
		}
		return ss.events[id-ss.events[0].id] // events have no gaps (I9)
	}
	for _, e := range ss.events {
		if e.kind == api.OutcomeGranted && e.seq == seq {
			return e
		}
	}
	return nil
}

// grantOfSeq returns the grant of the session's acquire with this seq, or nil.
func (s *State) grantOfSeq(ss *session, seq api.Seq) *grant {
	if n := s.seqIndexOf(ss); n != nil {
		if n.grants == nil {
			n.grants = make(map[api.Seq]api.GrantID, ss.grants)
			for _, g := range s.grantsOf(ss.id) {
				n.grants[g.seq] = g.id
			}
		}
		if g := s.grant(ss.id, n.grants[seq]); g != nil && g.seq == seq {
			return g
		}
		return nil
	}
	for _, g := range s.grantsOf(ss.id) {
		if g.seq == seq {
			return s.grant(ss.id, g.id) // costs as many steps as with the index
		}
	}
	return nil
}
