package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// A killed client's session lasts until its TTL expires. If its waiter were granted the lock in the
// meantime, the lock would be idle for the rest of that time. So a node reports the end of a
// client's connection (OpDisconnect), and until the session's next command:
//
//   - Its waiters are not granted, but keep their positions and deadlines.
//   - After DisconnectGrace, they are skipped: they block no other request. A client that only
//     moves to another node is back sooner, and is never overtaken.
//
// The first takes effect immediately. The queues of a session with thousands of waiters are updated
// over several entries: see presenceUpdate.
//
// A report names the attach that the connection served, and counts only for the session's last one,
// and only once. A lost report costs the idle time. A node that still serves the session undoes a
// wrong one by attaching it again. If the node itself dies, the leader sends the reports.
//
// A queue that is shown in the keyspace is also ordered there (I10), so its waiters are never
// skipped.
//
// The deadlock search for a new request assumes that a disconnected waiter returns. The audit waits
// until it has.

// A disconnection belongs to a session that was waiting when its connection ended. It outlasts an
// ended session until that has no waits. It is immutable.
type disconnection struct {
	session  api.SessionID
	absentAt api.Instant // when DisconnectGrace ends; 0 once it has
	timer    *timer      // derived
}

func disconnectionLess(a, b *disconnection) bool { return a.session < b.session }

// disconnectionOf returns a session's disconnection, or nil.
func (c *content) disconnectionOf(id api.SessionID) *disconnection {
	if c.disconnections.Len() == 0 {
		return nil
	}
	d, _ := c.disconnections.Get(&disconnection{session: id})
	return d
}

// isGone reports whether a session has been disconnected for DisconnectGrace.
func (c *content) isGone(id api.SessionID) bool {
	d := c.disconnectionOf(id)
	return d != nil && d.absentAt == 0
}

// isAbsent reports whether a waiter's session is gone, as far as its queues have been updated.
func (c *content) isAbsent(w *waiter) bool {
	if u := c.presenceUpdateOf(w.sender); u != nil {
		return w.seq >= u.absentFrom
	}
	return c.isGone(w.sender)
}

// isSkipped reports whether a waiter is out of line for a lock: it is absent, or stands aside.
func (c *content) isSkipped(l *lock, w *waiter) bool {
	//fault:etcd-queue-skips-waiter false
	if l.shown {
		return false
	}
	return c.isAbsent(w) || w.moved[l.name] > turnAside
}

// updateSkipping updates a queue entry after its lock has been shown in the keyspace, or hidden.
func (s *State) updateSkipping(e *queueEntry) {
	if s.isAbsent(e.waiter) {
		s.updateLine(e)
	}
}

// disconnect executes OpDisconnect. The status is StatusOK even if the report has no effect.
func (s *State) disconnect(c *api.Command) api.Result {
	if ss := s.session(c.For); ss != nil && ss.attachment == c.Proof {
		ss = s.own(ss)
		ss.attachment, ss.detached = 0, true
		//fault:crowd-is-not-skipped s.level >= api.LevelSkipsAll -> false
		if ss.waiting > 0 && (s.level >= api.LevelSkipsAll || ss.waiting <= disconnectedWaitsMax) {
			ss.lastInterrupted = s.lastWaiter
			s.addDisconnection(&disconnection{session: ss.id, absentAt: s.now.Add(DisconnectGrace)})
		}
	}
	return api.Result{Status: api.StatusOK}
}

func (s *State) addDisconnection(d *disconnection) (twice bool) {
	if d.absentAt > 0 {
		d.timer = s.timers.add(d.absentAt, timerAbsence, uint64(d.session), d.session)
	}
	s.steps += changeSteps
	_, twice = s.disconnections.ReplaceOrInsert(d)
	return twice
}

// removeDisconnection reports whether the session had one.
func (s *State) removeDisconnection(id api.SessionID) bool {
	d := s.disconnectionOf(id)
	if d != nil {
		s.steps += changeSteps
		s.timers.remove(d.timer)
		s.disconnections.Delete(d)
	}
	return d != nil
}

// becomeAbsent starts skipping a disconnected session's waiters.
func (s *State) becomeAbsent(id api.SessionID) {
	s.removeDisconnection(id)
	s.addDisconnection(&disconnection{session: id})
	s.updatePresence(id, false)
}

// reconnect precedes each of a session's commands.
func (s *State) reconnect(id api.SessionID) {
	if d := s.disconnectionOf(id); d != nil {
		s.removeDisconnection(id)
		s.updatePresence(id, d.absentAt == 0)
	}
}

// updateQueues updates the queues of a waiter, which has become absent or returned.
func (s *State) updateQueues(w *waiter) {
	s.unindexGuest(w)
	s.indexGuest(w)
	for i := range w.entries {
		s.updateLine(&w.entries[i])
		s.wakeQueue(w.specs[i].Name)
		if s.reenters(s.lock(w.specs[i].Name), &w.holder, w.specs[i].Mode) {
			s.wakeups = append(s.wakeups, wakeup{name: w.specs[i].Name, entered: true, holder: w.holder})
		}
	}
}

// updateLine takes a queue entry out of line or puts it back, after isSkipped might have changed.
func (s *State) updateLine(e *queueEntry) {
	l, w := s.lock(e.spec.Name), e.waiter
	s.steps += changeSteps
	s.noteLine(l)
	if s.isSkipped(l, w) {
		s.leaveLine(e)
	} else if !s.lines.Has(e) && !s.reenters(l, &w.holder, e.spec.Mode) {
		s.joinLine(e)
	}
}

// ClaimingAttachments yields the sessions that have waits or run a job's slot, each with the
// Command.Proof that would report its connection as ended.
func (v *View) ClaimingAttachments(yield func(api.SessionID, uint64) bool) {
	running := make(map[api.SessionID]bool)
	for j := range v.jobs.Ascend {
		if id, found := j.ScheduledSession(); found {
			running[id] = true
		}
	}
	v.sessions.Ascend(func(ss *session) bool {
		return ss.attachment == 0 || ss.waiting == 0 && !running[ss.id] || yield(ss.id, ss.attachment)
	})
}

// NeedsAttach reports whether a session is open but has no connection on record: that was reported
// as ended.
func (s *State) NeedsAttach(id api.SessionID) bool {
	ss := s.session(id)
	return ss != nil && ss.attachment == 0
}

// attachedSessions visits the sessions that have a codeAttachment record.
func (v *View) attachedSessions(visit func(*session) bool) {
	v.sessions.Ascend(func(ss *session) bool {
		return ss.attachment == 0 && ss.lastInterrupted == 0 && !ss.detached || visit(ss)
	})
}

// codeAttachment codes what a session's record omits, since few need it.
func codeAttachment(x *codec.Coder[[]byte], ss *session) {
	codec.Number(x, &ss.id)
	codec.Fixed(x, &ss.attachment)
	codec.Number(x, &ss.lastInterrupted)
	x.Flag(&ss.detached)
}

func (s *State) loadAttachment(record *session) bool {
	ss := s.session(record.id)
	if ss == nil || ss.id == api.ReservedSession {
		return false
	}
	ss.attachment, ss.lastInterrupted, ss.detached = record.attachment, record.lastInterrupted, record.detached
	return true
}

func codeDisconnection(x *codec.Coder[[]byte], d *disconnection) {
	codec.Number(x, &d.session)
	codec.Number(x, &d.absentAt)
}

// disconnection checks that a disconnection has a session that cannot be reported again, and its
// timer.
func (c *checker) disconnection(d *disconnection) bool {
	ss := c.s.session(d.session)
	if d.session == api.ReservedSession || !c.s.isKnown(d.session) || ss != nil && ss.attachment != 0 {
		return c.broken("I5: session %d is disconnected, but is attached or does not exist", d.session)
	}
	return c.timer(d.timer, d.absentAt, timerAbsence, uint64(d.session))
}

// A session can have more waiters than one entry may take out of line, or put back. From
// api.LevelSkipsAll, they are updated in batches, and the rest is deferred (stepLimits).
//
// Meanwhile, the session's absent waiters are those from some seq on. The boundary moves down while
// the session is gone, and up otherwise, so the session can come and go at any point. Its earlier
// requests thus leave the line last and return first, and its later ones never overtake them.

// A presenceUpdate belongs to a session whose queues do not yet reflect that it is gone, or has
// returned. It is immutable.
type presenceUpdate struct {
	session    api.SessionID
	absentFrom api.Seq // its waiters with this seq or a higher one are absent
	// wakeFrom is where a return continues. That visits all waiters, since even those that stayed
	// in line could not be granted.
	wakeFrom api.Seq
	served   api.Index // the entry of its last batch
}

func presenceUpdateLess(a, b *presenceUpdate) bool { return a.session < b.session }

// presenceUpdateOf returns a session's unfinished update, or nil.
func (c *content) presenceUpdateOf(id api.SessionID) *presenceUpdate {
	if c.presenceUpdates.Len() == 0 {
		return nil
	}
	u, _ := c.presenceUpdates.Get(&presenceUpdate{session: id})
	return u
}

// updatePresence begins to update the queues of a session that has just gone, or returned.
func (s *State) updatePresence(id api.SessionID, wasGone bool) {
	if s.level < api.LevelSkipsAll {
		for _, w := range s.waitersOf(id) {
			s.updateQueues(w)
		}
		return
	}
	u := presenceUpdate{session: id, absentFrom: api.SeqMax + 1}
	if unfinished := s.presenceUpdateOf(id); unfinished != nil {
		u.absentFrom = unfinished.absentFrom
	} else if wasGone {
		u.absentFrom = 0
	}
	s.updateBatch(u)
}

// continuePresence continues the update that has waited longest, so that a client that keeps coming
// and going cannot starve another. There are few, since each began with more than a batch.
func (s *State) continuePresence() {
	var next *presenceUpdate
	for u := range s.presenceUpdates.Ascend {
		s.steps++
		if next == nil || u.served < next.served {
			next = u
		}
	}
	s.updateBatch(*next)
}

// updateBatch updates one batch of waiters, and records what remains.
func (s *State) updateBatch(u presenceUpdate) {
	var batch []*waiter
	var more bool
	if s.isGone(u.session) {
		batch, more = s.waitsBefore(u.session, u.absentFrom)
		if more {
			u.absentFrom = batch[0].seq
		}
	} else {
		batch, more = s.someWaits(s.parked, &waiter{request: request{sender: u.session, seq: u.wakeFrom}},
			func(w *waiter) bool { return w.sender == u.session })
		if more {
			u.wakeFrom = batch[len(batch)-1].seq + 1
			u.absentFrom = max(u.absentFrom, u.wakeFrom)
		}
	}
	if more {
		u.served = s.applied
		s.presenceUpdates.ReplaceOrInsert(&u)
	} else {
		s.presenceUpdates.Delete(&u)
	}
	for _, w := range batch {
		s.updateQueues(w)
	}
}

// waitsBefore returns the last batch of a session's waiters below a seq, in ascending order. more
// reports whether others precede them.
func (s *State) waitsBefore(id api.SessionID, end api.Seq) (batch []*waiter, more bool) {
	entries := 0
	ordered.DescendFrom(s.parked, &waiter{request: request{sender: id, seq: end}}, func(w *waiter) bool {
		if w.sender != id {
			return false
		}
		more = entries >= s.budget.waits
		if !more && w.seq < end {
			batch, entries = append(batch, w), entries+len(w.specs)
		}
		return !more
	})
	slices.Reverse(batch)
	return batch, more
}

func codePresenceUpdate(x *codec.Coder[[]byte], u *presenceUpdate) {
	codec.Number(x, &u.session)
	codec.Number(x, &u.absentFrom)
	codec.Number(x, &u.wakeFrom)
	codec.Number(x, &u.served)
}

func (s *State) loadPresenceUpdate(u *presenceUpdate) bool {
	_, twice := s.presenceUpdates.ReplaceOrInsert(u)
	return !twice
}

// presenceUpdate checks that an update has a session, and cannot leave a waiter absent that has
// returned.
func (c *checker) presenceUpdate(u *presenceUpdate) bool {
	if c.s.level < api.LevelSkipsAll || u.session == api.ReservedSession || !c.s.isKnown(u.session) ||
		u.absentFrom < u.wakeFrom {
		return c.broken("I5: the queues of session %d cannot be in the middle of an update", u.session)
	}
	return true
}
