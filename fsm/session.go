package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A session holds a client's TTL, recent responses and unacknowledged events. Its grants and waits
// are in the state's trees, keyed by session ID.
type session struct {
	era      uint64
	id       api.SessionID
	secret   api.Secret // hashed
	nonce    api.Nonce  // of the OpOpen
	label    string
	identity *identity // that opened it
	opened   api.Instant
	ttl      api.Duration
	deadline api.Instant
	timerAt  api.Instant // when its timer fires, which can be before the deadline
	timer    *timer      // derived
	fenced   bool        // see State.fence
	detached bool        // its last attach's connection has ended

	attachment      uint64       // Nonce.Lo of the last attach, until its connection ends; see queue_absence.go
	lastInterrupted api.WaiterID // its waits up to this turn were in progress when a connection ended

	mark    api.Seq // every command below it has completed or is waiting
	lastSeq api.Seq // the highest that was executed or abandoned
	window  window

	seen      api.EventID // acknowledged up to here
	lastEvent api.EventID
	events    []*event  // unacknowledged, in order
	resentIn  api.Index // the entry that last resent them; used only within that entry

	grants  uint32 // derived counts
	waiting uint32 // queue entries
}

// An event is an outcome that its session has not acknowledged. It is immutable: there can be
// 100,000, and only their slice is copied after a View.
type event struct {
	era    uint64
	id     api.EventID
	kind   api.OutcomeKind
	seq    api.Seq // of the acquire, for OutcomeGranted and OutcomeRecall
	result api.Result
}

func (ss *session) clone() *session {
	c := *ss
	c.window = c.window.clone()
	c.events = slices.Clone(c.events)
	return &c
}

// acknowledge advances the mark and the acknowledged events. Commands can overtake each other, so
// neither ever decreases.
func (s *State) acknowledge(ss *session, c *api.Command) {
	if c.Mark <= c.Seq {
		ss.mark = max(ss.mark, c.Mark)
	}
	s.acknowledgeEvents(ss, c.Seen)
}

func (s *State) acknowledgeEvents(ss *session, seen api.EventID) {
	ss.seen = max(ss.seen, min(seen, ss.lastEvent))
	n := 0
	for n < len(ss.events) && ss.events[n].id <= ss.seen {
		if e := ss.events[n]; e.era == s.era {
			s.spareEvents.put(e)
		}
		n++
	}
	clear(ss.events[:n])
	s.quotas.Add(ss.identity, quota.Grants, -n)
	if n == len(ss.events) {
		ss.events = ss.events[:0]
	} else {
		ss.events = ss.events[n:]
	}
}

// sender returns the session that sent c, or a rejection.
func (s *State) sender(c *api.Command) (*session, api.Status) {
	ss := s.session(c.Session)
	switch {
	case ss == nil || c.Session == api.ReservedSession:
		return nil, api.StatusSessionGone
	//fault:fenced-session-accepted false
	case ss.fenced && !c.Orphaned:
		return nil, api.StatusSessionGone
	case c.Op == api.OpAttach && c.Secret != ss.secret:
		return nil, api.StatusBadSecret
	//fault:rolled-back-session-renewed false
	case c.Observed != 0 && ss.isBehind(c.Observed):
		return nil, api.StatusSessionGone
	}
	return ss, 0
}

// renewSender renews a command's session, unless the sender is rejected.
func (s *State) renewSender(c *api.Command) {
	if !c.Op.BySession() {
		return
	}
	if ss, refusal := s.sender(c); refusal == 0 {
		s.moveDeadline(ss)
	}
}

// moveDeadline moves the deadline but not the timer. A session is renewed far more often than it
// expires, so its timer is corrected only once it is the earliest: see correctTimers.
func (s *State) moveDeadline(ss *session) {
	if deadline := s.now.Add(ss.ttl); deadline > ss.deadline {
		s.own(ss).deadline = deadline
	}
}

func (s *State) open(c *api.Command) api.Result {
	if id, ok := s.opens[c.Nonce]; ok {
		ss := s.session(id)
		if ss.secret != c.Secret {
			return api.Result{Status: api.StatusBadSecret}
		}
		if ss.fenced {
			return api.Result{Status: api.StatusSessionGone} // further copies must not keep it alive
		}
		// The client counts a full TTL from the response, even for a retry.
		s.moveDeadline(ss)
		return api.Result{Status: api.StatusOK, Session: id}
	}
	//fault:ended-session-opens-again false
	if s.remembered(openKey(c.Nonce, &c.Secret)) != nil {
		return api.Result{Status: api.StatusSessionGone}
	}
	by := s.quotas.Identify(c.Identity)
	if refusal := s.checkQuota(by, quota.Sessions, 1); refusal.Status != 0 {
		return refusal
	}
	s.lastSession++
	ss := &session{
		era: s.era, id: s.lastSession, secret: c.Secret, nonce: c.Nonce,
		label: strings.Clone(c.Label), identity: by, opened: s.now, ttl: c.TTL, deadline: s.now.Add(c.TTL), mark: 1,
	}
	ss.timerAt = ss.deadline
	s.steps += changeSteps
	s.quotas.Add(ss.identity, quota.Sessions, 1)
	s.putSession(ss)
	s.opens[c.Nonce] = ss.id
	ss.timer = s.timers.add(ss.deadline, timerSession, uint64(ss.id), ss.id)
	return api.Result{Status: api.StatusOK, Session: ss.id}
}

// renew responds to an attach or a renewal; renewSender has already renewed the session. It resends
// the unacknowledged events, once per entry, in case they were lost. The response names the last
// event, so that the client can notice a gap.
func (s *State) renew(c *api.Command) api.Result {
	ss, refusal := s.sender(c)
	if refusal != 0 {
		return api.Result{Status: refusal}
	}
	s.reconnect(ss.id)
	ss = s.own(ss)
	if c.Op == api.OpAttach {
		ss.attachment, ss.detached = c.Nonce.Lo, false
	}
	ss.mark = max(ss.mark, min(c.Mark, ss.lastSeq+1))
	s.acknowledgeEvents(ss, c.Seen)
	if c.Op == api.OpRenew && ss.resentIn == s.applied { // an attach always resends: its listener missed earlier outcomes
		return api.Renewed(ss.id, ss.lastEvent)
	}
	ss.resentIn = s.applied
	if ss.window.charged() > 0 && ss.lastSeq+1-ss.mark <= freeSlots { // shrink the window after a burst
		s.forget(ss)
	}
	if ss.mark > ss.lastSeq && ss.window.charged() == 0 { // a fifth of an idle session's memory
		ss.window.vacate()
	}
	for _, e := range ss.events[:min(len(ss.events), EventsResentMax)] {
		s.out = append(s.out, ss.outcome(e))
	}
	return api.Renewed(ss.id, ss.lastEvent)
}

// fence shuts a session's client out, but leaves it its grants until the session expires, because
// the client relies on them until its local lease ends. The session's commands get
// StatusSessionGone and do not renew it. Its responses and events are dropped, and it gets no new
// ones: both copies of a process would take a grant for their own.
func (s *State) fence(ss *session) {
	ss.fenced = true
	ss.mark = ss.lastSeq + 1
	s.forget(ss)
	s.acknowledgeEvents(ss, ss.lastEvent)
}

// addEvent adds an event to the session and to this entry's outcomes, and returns its result.
// ReservedSession and fenced sessions get no events.
func (s *State) addEvent(ss *session, kind api.OutcomeKind, seq api.Seq, r api.Result) api.Result {
	if ss.id == api.ReservedSession {
		return r
	}
	//fault:fenced-session-notified false
	if ss.fenced {
		return r
	}
	ss = s.own(ss)
	ss.lastEvent++
	e := s.spareEvents.take()
	*e = event{era: s.era, id: ss.lastEvent, kind: kind, seq: seq}
	s.out = append(s.out, ss.outcome(e))
	e.result = s.fill(len(s.out)-1, r)
	ss.events = append(ss.events, e)
	s.quotas.Add(ss.identity, quota.Grants, 1)
	if n := s.seqIndexes[ss.id]; n != nil && kind == api.OutcomeGranted {
		n.events[seq] = e.id
	}
	return e.result
}

func (ss *session) outcome(e *event) api.Outcome {
	return api.Outcome{
		Kind: e.kind, Pos: -1, Event: e.id, Result: e.result,
		Key: api.Key{Class: api.ClassSeq, Session: ss.id, Seq: e.seq},
	}
}

// An endedSession is a session that has ended but still has waits or grants to clean up. It is
// immutable.
type endedSession struct {
	id    api.SessionID
	why   api.Status
	label string
}

func endedLess(a, b *endedSession) bool { return a.id < b.id }

// endSession ends a session, immediately for all commands. Its waits and grants end as far as the
// entry's budget allows, and later entries end the rest.
func (s *State) endSession(ss *session, why api.Status) {
	s.sessions.Delete(ss)
	delete(s.sessionByID, ss.id)
	s.lastUsed = nil
	delete(s.opens, ss.nonce)
	s.rememberOpen(ss)
	s.quotas.Add(ss.identity, quota.Sessions, -1)
	s.quotas.Add(ss.identity, quota.Grants, -len(ss.events))
	s.quotas.Add(ss.identity, quota.Responses, -ss.window.charged())
	s.timers.remove(ss.timer)
	s.out = append(s.out, api.Outcome{
		Kind: api.OutcomeEnded, Pos: -1,
		Key: api.Key{Class: api.ClassSeq, Session: ss.id},
	})
	s.fill(len(s.out)-1, api.Result{Status: why, Session: ss.id})
	e := &endedSession{id: ss.id, why: why, label: ss.label}
	s.ended.ReplaceOrInsert(e)
	s.steps += changeSteps
	for !s.endPiece(e) && !s.isSpent() {
	}
}

// endPiece ends a batch of an ended session's waits or, once none are left, as many of its grants
// as the budget allows. In the reverse order, its own waits could block the locks that it releases.
// It returns true when nothing is left.
func (s *State) endPiece(e *endedSession) (done bool) {
	waits, more := s.someWaits(s.parked, &waiter{request: request{sender: e.id}},
		func(w *waiter) bool { return w.sender == e.id })
	onBehalf, others := s.someWaits(s.onBehalf, &waiter{request: request{holder: holder{session: e.id}}},
		func(w *waiter) bool { return w.session == e.id })
	slices.SortFunc(onBehalf, func(a, b *waiter) int { return cmp.Compare(a.turn, b.turn) })
	for _, w := range waits {
		s.withdraw(w, e.why)
	}
	for _, w := range onBehalf {
		s.withdraw(w, e.why)
	}
	for _, w := range onBehalf {
		s.endWait(w, api.Result{Status: api.StatusBadBeneficiary})
	}
	if !more && !others {
		done = s.endGrants(e)
	}
	for _, w := range append(waits, onBehalf...) {
		s.wakeQueues(w)
	}
	if done {
		s.ended.Delete(e)
		s.removeDisconnection(e.id)
		if u := s.presenceUpdateOf(e.id); u != nil {
			s.presenceUpdates.Delete(u)
		}
	}
	return done
}

// endGrants ends an ended session's grants, at least one, until the budget is spent. It returns
// true when none are left.
func (s *State) endGrants(e *endedSession) (done bool) {
	for g := s.firstGrant(e.id); g != nil; g = s.firstGrant(e.id) {
		s.endGrant(g, e.why)
		if s.isSpent() {
			return s.firstGrant(e.id) == nil
		}
	}
	return true
}

// firstGrant returns a session's first grant, or nil.
func (s *State) firstGrant(id api.SessionID) (first *grant) {
	p := &s.probe.grant
	p.session = id
	p.id = 0
	p.name = ""
	ordered.AscendFrom(s.grants, p, func(g *grant) bool {
		if g.session == id {
			first = g
		}
		return false
	})
	return first
}

// someWaits returns one batch of consecutive wanted waiters, starting at first. more reports
// whether another batch follows.
func (s *State) someWaits(
	table ordered.Tree[*waiter], first *waiter, wanted func(*waiter) bool,
) (all []*waiter, more bool) {
	places := 0
	for w := range from(table, first) {
		if !wanted(w) {
			return all, false
		}
		if places >= s.budget.waits {
			return all, true
		}
		all, places = append(all, w), places+len(w.specs)
	}
	return all, false
}

// isEnding reports whether a waiter's session, or its sender, has ended. Such a waiter is never
// granted, and is withdrawn soon.
func (s *State) isEnding(w *waiter) bool {
	return s.ended.Len() > 0 && (s.hasEnded(w.sender) || s.hasEnded(w.session))
}

func (s *State) hasEnded(id api.SessionID) bool { return s.ended.Has(&endedSession{id: id}) }

// endedLabel returns the label of an ended session that still has waits or grants.
func (c *content) endedLabel(id api.SessionID) string {
	if e, found := c.ended.Get(&endedSession{id: id}); found {
		return e.label
	}
	return ""
}

func codeEnded(x *codec.Coder[[]byte], e *endedSession) {
	codec.Number(x, &e.id)
	codec.Number(x, &e.why)
	x.Text(&e.label, api.LabelSizeMax)
}

// isKnown reports whether a session is open or still being cleaned up.
func (s *State) isKnown(id api.SessionID) bool { return s.session(id) != nil || s.hasEnded(id) }

// A fork, a checkpoint or a snapshot of a virtual machine can copy a process with its session. Both
// copies then have the secret, and number their commands alike, so the second's acquire looks like
// a retry of the first's. Two connections prove nothing, since every failover has them.
//
// # Safety
//
// Invariant: a copy never gets the grant of another copy's acquire.
//
// Assumptions:
//
//   - Copies salt their acquires differently, so one seq with two contents is proof of a copy.
//     Enforced by lockapi/plumbing/session/copy.go and [State.earlierResponse].
//   - An event has no salt, so a client trusts it only after the acquire's response. Enforced by
//     lockapi/plumbing/session/copy.go.
//   - The first copy's grants outlast its local lease. Enforced by [State.endCopied].
//   - The process held no grant when it was copied, and neither copy closes the session or
//     withdraws the other's acquire. Left to the user: "Copied processes" in
//     docs/reference/conditions.md.

// endCopied ends a session that has used one seq for two commands. One with grants is only fenced:
// no command renews it again, its waiters are skipped, and it expires after every local lease has.
func (s *State) endCopied(ss *session) {
	//fault:copied-session-frees-its-locks true
	if s.externalStore || ss.grants == 0 {
		s.endSession(ss, api.StatusSeqReused)
		return
	}
	s.fence(ss)
	s.disconnect(&api.Command{For: ss.id, Proof: ss.attachment})
}

// If all nodes start from old copies of their disks, a session can be open in the state while its
// client remembers a later history. The nodes cannot tell that from an outage, but the client has
// proof: the machine time of the latest result that it has received (Command.Observed).
//
// # Safety
//
// Invariant: a session that is behind its client is not renewed, so its grants end one TTL later,
// after the client has given them up.
//
// Assumptions:
//
//   - The client presents that time whenever it reconnects. Enforced by sendAttach in
//     lockapi/remote, and by the packages in clients.
//   - The check precedes the renewal. Enforced by [State.sender], which [State.renewSender] calls.
//   - The client has a session of lockd's own, unlike an etcd client. Left to the user: "If all
//     disks are lost" in docs/reference/disasters.md.

// isBehind reports whether the session has no record of a result that its client has observed.
// Every response renews the session, and so does the acknowledgment of an event. A later result
// must therefore be an event that is still here.
func (ss *session) isBehind(observed api.Instant) bool {
	if observed <= ss.deadline.Add(-ss.ttl) {
		return false
	}
	_, found := slices.BinarySearchFunc(ss.events, observed, func(e *event, at api.Instant) int {
		return cmp.Compare(e.result.At, at)
	})
	return !found
}
