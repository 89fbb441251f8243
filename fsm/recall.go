package fsm

import (
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// A session's grant can accept recalls: it is then a listener. As soon as a request waits for one
// of its names, the session gets one event (OutcomeRecall). An ordinary holder may ignore that. The
// holder of a cached grant must respond: see cache.go.
//
// Being wanted is a property of the state, which every wakeup checks, and not a signal that a new
// waiter sends. Suppose s1 and s2 wait, and s1 is granted: no request arrives afterwards, but s1
// must be recalled all the same. A recall is never withdrawn, even if the waiter gives up.

// listen makes a grant accept recalls. tokens is the size of its block if it is cached, or 0.
func (s *State) listen(ref api.GrantRef, tokens uint32) {
	rows := s.namesOf(ref.Session, ref.Grant)
	s.addListener(&listener{GrantRef: ref, tokens: tokens}, rows)
	for _, g := range rows {
		s.wakeQueue(g.name)
	}
}

// acceptRecalls applies an acquire's Notify and Cache to its new grant.
func (s *State) acceptRecalls(r *request, given *api.Result) {
	ref := api.GrantRef{Session: r.session, Grant: given.Grant}
	tokens := s.reserveTokens(ref, r.cache)
	if tokens > 0 || r.notify {
		s.listen(ref, tokens)
	}
	given.SetBlockSize(tokens)
}

// keepGrant executes OpKeep.
func (s *State) keepGrant(ss *session, c *api.Command) api.Result {
	g := s.grant(ss.id, c.Grant)
	if g == nil {
		return api.Result{Status: api.StatusNotHeld}
	}
	result := api.Result{Status: api.StatusOK, Grant: g.id, Token: g.token}
	switch old := s.listenerOf(g); {
	case old == nil:
		s.listen(g.ref(), 0)
	case old.tokens > 0:
		result.Token = s.uncache(g, old, c.Token)
		if result.Token == 0 {
			return api.Result{Status: api.StatusInvalid}
		}
		fallthrough
	default:
		if old.recalled {
			result.MarkRecalled()
		}
	}
	return result
}

// ask executes OpRecall.
func (s *State) ask(c *api.Command) api.Result {
	name := c.Specs[0].Name
	if l := s.lock(name); l == nil || l.holds == 0 {
		return api.Result{Status: api.StatusNotHeld}
	}
	result := api.Result{Status: api.StatusOK}
	asked := func(h heldName) bool { return h.name == name && (h.cached || c.Notify) }
	if !s.recallWhile(name, asked, 0, true) {
		result.MarkUnfinished()
	}
	return result
}

// reviewRecalls follows a wakeup that has granted all it can in a name's queue. It recalls the
// listeners that the remaining waiters wait for, and then decides a try (cache_try.go).
func (s *State) reviewRecalls(name string) {
	l := s.lock(name)
	if l == nil {
		return
	}
	done, urgent := true, s.firstTry(name) != nil
	if first, found := firstFrom(s.unrecalled, heldName{name: name, cached: true}); found && first.name == name {
		wanted, converts := s.isWanted(l)
		done = s.recallWhile(name, func(h heldName) bool {
			if wanted && l.kind == api.KindSemaphore { // each recall lowers the need
				wanted, _ = s.isWanted(l)
			}
			return h.name == name && (wanted || h.cached && s.isWatched(l))
		}, converts, urgent)
	}
	if done && l.kind == api.KindPrefix && l.waiting > 0 {
		below := func(h heldName) bool { return strings.HasPrefix(h.name, name) }
		done = s.recallWhile(name+"\x00", below, 0, urgent)
	}
	if !done {
		s.wakeQueue(name)
		return
	}
	s.reviewTries(l)
}

// isWanted reports whether a request waits for a lock, for a prefix above it or, if it is a prefix
// lock, for a name below it. If the only one is a conversion, converts is its grant, which it does
// not wait for. A semaphore's own waiters count only while they lack permits: see
// recall_permits.go.
func (s *State) isWanted(l *lock) (wanted bool, converts api.GrantID) {
	if s.prefixes > 0 {
		if _, stopped := s.firstStop(l.name); stopped && l.kind == api.KindPrefix {
			return true, 0
		}
		for prefix := range api.Prefixes(l.name) {
			if above := s.prefixLock(prefix); above != nil && above.waiting > 0 {
				return true, 0
			}
		}
	}
	if l.kind == api.KindSemaphore && l.mode == 0 {
		return s.lacksPermits(l), 0
	}
	if l.waiting == 1 {
		s.walkQueue(&s.probe.outer, l.name, func(e *queueEntry) bool {
			converts = e.waiter.converts
			return false
		})
	}
	return l.waiting > 0, converts
}

// recallWhile recalls consecutive wanted listeners, starting at the name first, except for the
// grant spared. It recalls at least one, and reports false if the budget was spent before the last.
func (s *State) recallWhile(first string, wanted func(heldName) bool, spared api.GrantID, urgent bool) (done bool) {
	recalled := false
	for at := (heldName{name: first, cached: true}); ; at.Grant++ {
		var found bool
		at, found = firstFrom(s.unrecalled, at)
		switch {
		case !found || !wanted(at):
			return true
		case at.Grant == spared:
		case recalled && s.isSpent():
			return false
		default:
			s.recall(at.GrantRef, urgent)
			recalled = true
		}
	}
}

// recall notifies a listener's session, and starts the deadline of a cached grant. urgent
// means that a request needs to know whether that grant is in use. Otherwise its client can put off
// an OpKeep, which a thousand readers with short holds then need not send.
func (s *State) recall(ref api.GrantRef, urgent bool) {
	rows := s.namesOf(ref.Session, ref.Grant)
	g, next := rows[0], *s.removeListener(rows)
	event := api.Result{Status: api.StatusOK, Grant: g.id, Token: g.token}
	next.recalled = true
	if next.tokens > 0 {
		next.deadline = s.now.Add(api.RecallTimeout)
		event.Until = next.deadline
		if urgent {
			event.MarkUrgent()
		}
	}
	s.addListener(&next, rows)
	if ss := s.session(g.session); ss != nil {
		//fault:recall-not-sent skip
		s.addEvent(ss, api.OutcomeRecall, g.seq, event)
	}
}

// wakeListeners makes handOver check whether a name's holders are wanted now.
func (s *State) wakeListeners(name string) {
	if s.unrecalled.Len() > 0 {
		s.wakeQueue(name)
	}
}
