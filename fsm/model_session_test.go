package fsm

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

func (m *model) open(c *api.Command) api.Result {
	for _, ss := range m.sessions {
		if ss.nonce != c.Nonce {
			continue
		}
		if ss.secret != c.Secret {
			return api.Result{Status: api.StatusBadSecret}
		}
		if ss.fenced {
			return api.Result{Status: api.StatusSessionGone}
		}
		m.renew(ss)
		return api.Result{Status: api.StatusOK, Session: ss.id}
	}
	for _, ss := range m.remembered {
		if ss.nonce == c.Nonce && ss.secret == c.Secret && ss.deadline > m.now {
			return api.Result{Status: api.StatusSessionGone}
		}
	}
	m.lastSession++
	m.sessions[m.lastSession] = &modelSession{
		id: m.lastSession, nonce: c.Nonce, secret: c.Secret, ttl: c.TTL, mark: 1, identity: c.Identity,
		deadline: m.now + api.Instant(c.TTL), answers: map[api.Seq]modelResponse{}, done: map[api.Seq]bool{},
	}
	return api.Result{Status: api.StatusOK, Session: m.lastSession}
}

// endCopied ends a session that has reused a seq, or only fences it if it holds a lock.
func (m *model) endCopied(ss *modelSession) {
	if m.external || !slices.ContainsFunc(m.grants, func(g *modelGrant) bool {
		return g.session == ss.id
	}) {
		m.endSession(ss, api.StatusSeqReused)
		return
	}
	ss.fenced, ss.mark = true, ss.lastSeq+1
	ss.acknowledge(ss.lastEvent)
	m.disconnect(&api.Command{For: ss.id, Proof: ss.attachment})
}

func (ss *modelSession) acknowledge(seen api.EventID) {
	ss.seen = max(ss.seen, min(seen, ss.lastEvent))
	ss.events = slices.DeleteFunc(ss.events, func(e api.Outcome) bool { return e.Event <= ss.seen })
}

// waitEvent returns the event with which the wait of an acquire ended, until it is acknowledged.
func (ss *modelSession) waitEvent(seq api.Seq) *api.Outcome {
	for i := range ss.events {
		if e := &ss.events[i]; e.Kind == api.OutcomeGranted && e.Key.Seq == seq {
			return e
		}
	}
	return nil
}

func (m *model) addEvent(ss *modelSession, kind api.OutcomeKind, seq api.Seq, r api.Result) {
	if ss.fenced {
		return
	}
	ss.lastEvent++
	key := api.Key{Class: api.ClassSeq, Session: ss.id, Seq: seq}
	e := api.Outcome{Kind: kind, Key: key, Pos: -1, Event: ss.lastEvent, Result: r}
	m.outcomes = append(m.outcomes, e)
	ss.events = append(ss.events, e)
}

// isSettled reports whether the client needs nothing more of a command: it has said so, or used its
// slot again.
func (ss *modelSession) isSettled(seq api.Seq) bool {
	for later := range ss.done {
		if later > seq && later%api.WindowSize == seq%api.WindowSize {
			return true
		}
	}
	return seq < ss.mark
}

// answer returns a response that is still needed.
func (ss *modelSession) answer(seq api.Seq) (a modelResponse, answered bool) {
	a, answered = ss.answers[seq]
	return a, answered && !ss.isSettled(seq)
}

// endWait adds the event for the end of a wait. It also answers later copies of the acquire.
func (m *model) endWait(w *modelWaiter, r api.Result) {
	ss := m.sessions[w.sender]
	r.Interrupted = w.interrupted
	m.addEvent(ss, api.OutcomeGranted, w.seq, r)
	ss.answers[w.seq] = modelResponse{w.content, r}
}

// abandon withdraws an acquire that waits, releases one that was granted, and makes sure that one
// that has not arrived will do nothing.
func (m *model) abandon(ss *modelSession, target api.Seq) api.Result {
	abandoned := api.Result{Status: api.StatusAbandoned}
	if w := m.waiter(ss.id, target); w != nil {
		m.withdraw(w)
		m.wakeQueues(w.wants)
	} else if g := m.grantOfAcquire(ss, target); g != nil {
		m.void(g)
	}
	if e := ss.waitEvent(target); e != nil {
		e.Result = abandoned
	}
	ss.answers[target], ss.done[target] = modelResponse{result: abandoned}, true
	return api.Result{Status: api.StatusOK}
}

// grantOfAcquire returns the grant of an acquire, or nil. A grant on behalf of another session is
// only found while the response or the event is kept.
func (m *model) grantOfAcquire(ss *modelSession, seq api.Seq) *modelGrant {
	for _, g := range m.grants {
		if g.session == ss.id && g.seq == seq {
			return g
		}
	}
	known := api.Result{}
	if e := ss.waitEvent(seq); e != nil {
		known = e.Result
	}
	if a, answered := ss.answer(seq); answered {
		known = a.result
	}
	if known.Count == 0 {
		return nil // not an acquire's answer
	}
	if g := m.grant(known.Grant); g != nil && g.session != ss.id && !g.byValue() {
		return g
	}
	return nil
}

// endSession withdraws the session's waits, and those of others on its behalf, and ends its grants.
func (m *model) endSession(ss *modelSession, why api.Status) {
	if ss.identity != "" {
		ss.deadline = m.now.Add(TombstoneTTL)
		m.remembered = append(m.remembered, ss)
	}
	var own, onBehalf []*modelWaiter
	for _, w := range slices.Clone(m.waiters) {
		switch ss.id {
		case w.sender:
			own = append(own, w)
		case w.session:
			onBehalf = append(onBehalf, w)
		default:
			continue
		}
		m.withdraw(w)
	}
	delete(m.sessions, ss.id)
	key := api.Key{Class: api.ClassSeq, Session: ss.id}
	m.addOutcome(api.OutcomeEnded, key, -1, api.Result{Status: why, Session: ss.id})
	for _, w := range onBehalf {
		m.endWait(w, api.Result{Status: api.StatusBadBeneficiary})
	}
	for _, g := range slices.Clone(m.grants) {
		if g.session == ss.id {
			m.endWithMinHold(g)
		}
	}
	slices.SortFunc(own, func(a, b *modelWaiter) int { return cmp.Compare(a.seq, b.seq) })
	for _, w := range append(own, onBehalf...) {
		m.wakeQueues(w.wants)
	}
}
