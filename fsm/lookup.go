package fsm

// Found is what a state knows about a command.
type Found uint8

const (
	// NotFound: not executed, as far as the state knows; send it again.
	NotFound Found = iota
	// Completed: the outcome is the answer.
	Completed
	// Parked: an acquire that waits; its outcome comes as an event.
	Parked
)

// Lookup returns the outcome of the command with key k. A node uses it after installing a
// snapshot: it never applies the entries before, and their commands would have to be sent
// again.
//
// Do not use it for acquires, but send them again: the client takes an answer as proof that
// the session was renewed at that time. That is true for an answer from the log, but here a
// wait may have ended long after the session's last command.
func (s *State) Lookup(k Key) (Outcome, Found) {
	if k.Class != ClassSeq || k.Session == ReservedSession {
		return Outcome{}, NotFound
	}
	o := Outcome{Kind: OutcomeResponse, Key: k, Pos: -1}
	ss := s.session(k.Session)
	switch {
	case k.Session > s.lastSession:
		// A node may install a snapshot that is older than a session which is attached to it:
		// the session has not ended, it will be opened by a later entry.
		return o, NotFound
	case ss == nil:
		o.Result = Result{Status: StatusSessionGone, At: s.now, Index: s.applied}
		return o, Completed
	case ss.incarnation < k.Incarnation:
		return o, NotFound // it was resumed after this state
	case ss.incarnation > k.Incarnation:
		o.Result = Result{Status: ss.fenced(), At: s.now, Index: s.applied}
		return o, Completed
	}
	a, found := s.known(ss, k.Seq)
	switch o.Result = a.result; {
	case !found:
		return o, NotFound
	case a.result.Status == StatusQueued:
		return o, Parked
	default:
		return o, Completed
	}
}

// TTL is the session's TTL; 0 if there is no such session.
func (s *State) TTL(id SessionID) Duration {
	if ss := s.session(id); ss != nil {
		return ss.ttl
	}
	return 0
}

// Ended tells whether the session has existed and ended.
func (s *State) Ended(id SessionID) bool {
	return id <= s.lastSession && s.session(id) == nil
}

// Undelivered returns the first of the session's unacknowledged events, at most limit of them; false
// if there is no such session.
func (s *State) Undelivered(id SessionID, limit int) ([]Outcome, bool) {
	ss := s.session(id)
	if ss == nil || id == ReservedSession {
		return nil, false
	}
	var all []Outcome
	for _, e := range ss.events[:min(len(ss.events), limit)] {
		all = append(all, ss.outcome(e))
	}
	return all, true
}

// Incarnation is that of a session; 0 if there is no such session.
func (s *State) Incarnation(id SessionID) Incarnation {
	if ss := s.session(id); ss != nil {
		return ss.incarnation
	}
	return 0
}

// Users returns the sessions that hold a name or wait for it. One may come several times.
func (s *State) Users(name string) (all []SessionID) {
	l := s.lock(name)
	if l == nil {
		return nil
	}
	l.holders.each(nil, func(g *grant) bool {
		all = append(all, g.session)
		return true
	})
	for e := range from(s.queues, firstOf(name)) {
		if e.want.Name != name {
			break
		}
		all = append(all, e.waiter.session)
	}
	return all
}

// MaxHoldEnds returns when the session first loses a grant because of its MaxHold; false if no grant
// has one.
func (s *State) MaxHoldEnds(id SessionID) (first Instant, any bool) {
	for g := range from(s.grants, &grant{session: id}) {
		if g.session != id {
			break
		}
		if g.until != 0 && (!any || g.until < first) {
			first, any = g.until, true
		}
	}
	return first, any
}

// Busy tells whether the session holds a lock, and whether it waits for one.
func (s *State) Busy(id SessionID) (holds, waits bool) {
	ss := s.session(id)
	return ss != nil && ss.grants > 0, ss != nil && ss.waiting > 0
}

// CloseCommand returns the command that ends the session of a client that has died; false if
// there is no such session.
func (s *State) CloseCommand(id SessionID) (Command, bool) {
	ss := s.session(id)
	if ss == nil || id == ReservedSession {
		return Command{}, false
	}
	return Command{Op: OpClose, Session: id, Incarnation: ss.incarnation, Seq: ss.lastSeq + 1, Mark: ss.mark, Seen: ss.seen}, true
}
