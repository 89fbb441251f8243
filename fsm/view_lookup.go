package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// Found is what a state knows about a command.
type Found uint8

const (
	// NotFound: the state has no record of the command; resend it.
	NotFound Found = iota
	// Completed: the outcome is the response.
	Completed
	// Parked: the acquire is waiting; its outcome follows as an event.
	Parked
)

// Lookup returns the outcome of the command with key k. A node uses it after installing a snapshot,
// because it never applies the entries that the snapshot covers and would otherwise have to resend
// their commands.
//
// Resend acquires instead of looking them up. The client treats a response as proof that its
// session was renewed at that time. That holds for a response from the log, but a wait found here
// might have ended long after the session's last command.
func (s *State) Lookup(k api.Key) (api.Outcome, Found) {
	if k.Class != api.ClassSeq || k.Session == api.ReservedSession {
		return api.Outcome{}, NotFound
	}
	o := api.Outcome{Kind: api.OutcomeResponse, Key: k, Pos: -1}
	ss := s.session(k.Session)
	switch {
	case k.Session > s.lastSession:
		// A node can install a snapshot that is older than an attached session. The session has not
		// ended: a later entry will open it.
		return o, NotFound
	case ss == nil || ss.fenced:
		o.Result = api.Result{Status: api.StatusSessionGone, At: s.now, Index: s.applied}
		return o, Completed
	}
	a, found := s.known(ss, k.Seq)
	o.Result = a.result
	switch {
	case !found:
		return o, NotFound
	case a.result.Status == api.StatusQueued:
		return o, Parked
	default:
		return o, Completed
	}
}

// TTL returns the session's TTL, or 0 if there is no such session.
func (s *State) TTL(id api.SessionID) api.Duration {
	if ss := s.session(id); ss != nil {
		return ss.ttl
	}
	return 0
}

// Ended reports whether the session existed and has ended.
func (s *State) Ended(id api.SessionID) bool {
	return id <= s.lastSession && s.session(id) == nil
}

// Undelivered returns up to limit of the session's oldest unacknowledged events, or false if there
// is no such session.
func (s *State) Undelivered(id api.SessionID, limit int) ([]api.Outcome, bool) {
	ss := s.session(id)
	if ss == nil || id == api.ReservedSession {
		return nil, false
	}
	var all []api.Outcome
	for _, e := range ss.events[:min(len(ss.events), limit)] {
		all = append(all, ss.outcome(e))
	}
	return all, true
}

// EventResult returns the current result of an unacknowledged event, which withdrawing an acquire
// changes, or false if there is no such event.
func (s *State) EventResult(id api.SessionID, event api.EventID) (api.Result, bool) {
	ss := s.session(id)
	if ss == nil || event <= ss.seen || event > ss.lastEvent {
		return api.Result{}, false
	}
	return ss.events[event-ss.events[0].id].result, true // events have no gaps (I9)
}

// GrantedAfter returns the session's first wait that was granted after an entry, and when. It
// returns false if there is none whose event is unacknowledged.
func (s *State) GrantedAfter(id api.SessionID, after api.Index) (seq api.Seq, at api.Instant, found bool) {
	ss := s.session(id)
	if ss == nil {
		return 0, 0, false
	}
	for _, e := range slices.Backward(ss.events) {
		if e.result.Index <= after { // a withdrawal only raises an event's index
			break
		}
		if e.kind == api.OutcomeGranted && e.result.Status == api.StatusOK {
			seq, at, found = e.seq, e.result.At, true
		}
	}
	return seq, at, found
}

// Users returns the sessions that hold or wait for a name, possibly with duplicates.
func (s *State) Users(name string) (all []api.SessionID) {
	l := s.lock(name)
	if l == nil {
		return nil
	}
	l.holders.each(nil, func(g *grant) bool {
		all = append(all, g.session)
		return true
	})
	for e := range from(s.queues, firstOf(name)) {
		if e.spec.Name != name {
			break
		}
		all = append(all, e.waiter.session)
	}
	return all
}

// MaxHoldEnds returns the earliest MaxHold deadline among the session's grants, or false if none
// has one.
func (s *State) MaxHoldEnds(id api.SessionID) (first api.Instant, any bool) {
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

// Waits reports whether the session waits for a lock.
func (s *State) Waits(id api.SessionID) bool {
	ss := s.session(id)
	return ss != nil && ss.waiting > 0
}

// SessionEnds returns when a session expires unless it is renewed, or false if it is not open.
func (s *State) SessionEnds(id api.SessionID) (api.Instant, bool) {
	ss := s.session(id)
	if ss == nil {
		return 0, false
	}
	return ss.deadline, true
}

// DisconnectCommand returns the command that reports the end of a waiting session's connection, or
// false if the session does not wait, or has no connection on record.
func (s *State) DisconnectCommand(id api.SessionID) (api.Command, bool) {
	ss := s.session(id)
	if ss == nil || ss.waiting == 0 || ss.attachment == 0 {
		return api.Command{}, false
	}
	nonce := api.Nonce{Hi: uint64(id), Lo: ss.attachment}
	return api.Command{Op: api.OpDisconnect, Nonce: nonce, For: id, Proof: ss.attachment}, true
}

// CloseCommand returns the command that closes a dead client's session, or false if there is no
// such session.
func (s *State) CloseCommand(id api.SessionID) (api.Command, bool) {
	ss := s.session(id)
	if ss == nil || id == api.ReservedSession {
		return api.Command{}, false
	}
	return api.Command{
		Op: api.OpClose, Session: id, Seq: ss.lastSeq + 1, Mark: ss.mark, Seen: ss.seen, Orphaned: true,
	}, true
}

// A node can refuse sessions and holds that last too long, which another node, or the same one with
// other settings, has accepted. These queries let it tell what exists already. They change nothing.

// Continues reports whether c is a retry of a request that has been executed, or changes a hold
// without a session that already lasts longer than d. It ignores an OpWrite: see KeyOutlasts.
func (s *State) Continues(c *api.Command, d api.Duration) bool {
	defer func(steps int) { s.steps = steps }(s.steps)
	switch {
	case c.Op == api.OpOpen:
		_, isOpen := s.opens[c.Nonce]
		return isOpen
	case c.Op == api.OpExtend:
		return s.grant(api.ReservedSession, c.Grant).outlasts(d)
	case c.Op != api.OpAcquire && c.Op != api.OpDetach:
		return false
	case c.Behalf == api.BehalfSelf:
		ss := s.session(c.Session)
		return ss != nil && (ss.window.get(c.Seq) != nil || s.waiter(ss.id, c.Seq) != nil)
	case c.Manual != nil:
		g := s.valueHoldOf(c.Specs[0].Name)
		if g.outlasts(d) && (g.key.Hi == c.Nonce.Hi || g.token == c.Manual.Replaces) {
			return true
		}
	}
	_, isHeld := s.keys[idempotencyKey{c.For, c.Nonce}]
	first := &waiter{request: request{holder: holder{session: c.For}, key: c.Nonce}}
	waiting := while(s.onBehalf, first, func(w *waiter) bool { return w.session == c.For && w.key == c.Nonce })
	return c.Nonce != (api.Nonce{}) && (isHeld || len(waiting) > 0)
}

// KeyOutlasts reports whether a name has a value hold whose TTL was set to more than d, or to none.
func (s *State) KeyOutlasts(name string, d api.Duration) bool {
	defer func(steps int) { s.steps = steps }(s.steps)
	return s.valueHoldOf(name).outlasts(d)
}

// outlasts reports whether a grant was last given more than d, or no end. g can be nil.
func (g *grant) outlasts(d api.Duration) bool { return g != nil && (g.until == 0 || g.span > d) }
