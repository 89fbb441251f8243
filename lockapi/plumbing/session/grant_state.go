package session

import (
	"container/heap"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// A grantState is where a grant is in its life. Each arrow is a method in this file, and only
// setState changes the state, with the session's tables that follow from it. Session.mu must be
// held for all of them.
//
//	              deliver          expireGrant                 makeLossFinal
//	undelivered ──────────► valid ─────────────► interrupted ───────────────► lost
//	                                               │      ▲
//	                                        revive ▼      │ expireGrant
//	                                               revived
//
//	undelivered, valid, revived ── endGrant ─────┐        beginRelease           completeRelease
//	                                             ├─► ended ──────────► releasing ──────────► released
//	interrupted, lost ──────────── endRetention ─┘
//
// expireGrant leads straight to lost for a cause that is final, such as a max hold.
type grantState uint8

const (
	// stateUndelivered: the service has granted it, and its caller does not have it yet. A new
	// grant begins here.
	stateUndelivered grantState = iota
	// stateValid: the program has it, and its checks pass.
	stateValid
	// stateRevived: as stateValid, after an interruption. Its retention continues: see retain.go.
	stateRevived
	// stateInterrupted: its local lease has run out. The session keeps its lock, and a renewal
	// might revive it.
	stateInterrupted
	// stateLost: it is never valid again, but the session keeps its lock until the work stops.
	stateLost
	// stateEnded: the service has ended it, the client has closed, or the client releases it by
	// itself. The program's Release sends nothing.
	stateEnded
	// stateReleasing: the program has released it, and the result is not known yet.
	stateReleasing
	// stateReleased: that result is known, or a detach or a conversion has replaced the grant.
	stateReleased
)

// isLive reports whether a grant in this state has no Grant.cause, and is in Session.grants.
func (st grantState) isLive() bool { return st == stateUndelivered || st.isHeld() }

// isHeld reports whether such a grant counts in Session.held, and is in Session.maxHolds if it has
// a max hold.
func (st grantState) isHeld() bool { return st == stateValid || st == stateRevived }

// isRetained reports whether such a grant is in Session.retained.
func (st grantState) isRetained() bool { return stateRevived <= st && st <= stateLost }

// hasRelease reports whether the program has released such a grant, or replaced it.
func (st grantState) hasRelease() bool { return st >= stateReleasing }

// setState moves a grant to a state. cause says why it is not valid, and is nil for a live state.
func (s *Session) setState(g *Grant, next grantState, cause error) {
	was := g.state
	g.state, g.cause = next, cause
	switch {
	case was.isLive() && !next.isLive():
		delete(s.grants, g.id)
		if g.heapIndex >= 0 {
			heap.Remove(&s.maxHolds, g.heapIndex)
		}
	case !was.isLive() && next.isLive():
		s.grants[g.id] = g
	}
	switch {
	case was.isHeld() && !next.isHeld():
		s.held--
		if s.held == 0 {
			s.endWarning(Warning{Kind: WarnAverted})
		}
	case !was.isHeld() && next.isHeld():
		s.held++
		s.watchDeadline(g)
	}
	if was == stateRevived {
		s.revived--
	}
	if next == stateRevived {
		s.revived++
	}
	if was.isRetained() && !next.isRetained() {
		s.retained[g.id].stop()
		delete(s.retained, g.id)
	}
}

// watchDeadline makes the session end a held grant in time.
func (s *Session) watchDeadline(g *Grant) {
	if g.until != 0 {
		heap.Push(&s.maxHolds, g)
	}
	if s.validUntil(g) < s.renewals.nextCheck {
		s.wakeRenewals() // otherwise the grant's context would be canceled late
	}
}

// deliver hands an undelivered grant to the program if it is valid now, and reports whether it did.
func (s *Session) deliver(g *Grant, now time.Duration) bool {
	if now >= s.validUntil(g) {
		return false
	}
	s.setState(g, stateValid, nil)
	return true
}

// endGrant makes a live grant fail its checks, and does nothing to any other. unlock then cancels
// its contexts.
func (s *Session) endGrant(g *Grant, cause error) {
	if !g.state.isLive() {
		return
	}
	lost := g.state.isHeld() && errors.Is(cause, backend.ErrLost)
	s.setState(g, stateEnded, cause)
	if lost {
		g.lost(cause)
	}
	var ended *period
	if g.contexts != nil {
		g.contexts.end(cause)
		ended = g.contexts.current
	}
	if ended != nil || lost {
		s.ended = append(s.ended, ending{g, cause, ended})
	}
}

// expireGrant ends a valid grant that the service might still have, because machine time stops
// while there is no leader. Only a release would then free its lock.
func (s *Session) expireGrant(g *Grant, cause error) {
	if !g.state.isLive() {
		return
	}
	s.endGrant(g, cause)
	//fault:release-under-work s.retain -> s.releaseExpired
	s.retain(g)
}

// retain keeps the lock of a grant that has just ended.
func (s *Session) retain(g *Grant) {
	next := stateLost
	if isInterrupted(g.cause) {
		next = stateInterrupted
	}
	s.setState(g, next, g.cause)
	s.beginRetention(g)
}

// revive makes an interrupted grant valid again, unless its leader was told to stop, or its max
// hold has passed.
func (s *Session) revive(g *Grant, now time.Duration) bool {
	r := s.retained[g.id]
	//fault:ended-grant-revived g.state != stateInterrupted -> r == nil
	//fault:told-leader-revived r.grace != nil -> false
	if g.state != stateInterrupted || r.grace != nil {
		return false
	}
	if now >= s.validUntil(g) {
		s.makeLossFinal(g, errMaxHold)
		return false
	}
	s.setState(g, stateRevived, nil)
	if g.contexts != nil {
		g.contexts.current = newPeriod()
	}
	close(r.changed)
	r.changed = make(chan struct{})
	s.awaitCheck(r)
	g.acceptRecalls() // it has ignored those that arrived meanwhile
	return true
}

// makeLossFinal gives an interrupted grant a cause that no renewal undoes. It does nothing to any
// other.
func (s *Session) makeLossFinal(g *Grant, cause error) {
	if g.state == stateInterrupted {
		s.setState(g, stateLost, cause)
	}
}

// endRetention makes the session forget a retained grant, and does nothing to any other. A revived
// one stays valid.
func (s *Session) endRetention(g *Grant) {
	switch {
	case g.state == stateRevived:
		s.setState(g, stateValid, nil)
	case g.state.isRetained():
		s.setState(g, stateEnded, g.cause)
		if lapse, is := errors.AsType[*interruption](g.cause); is {
			g.cause = lapse.error
		}
	}
}

var errGone = fmt.Errorf("%w: the service no longer has the grant", backend.ErrLost)

// lose ends a grant that the service no longer has, whether it is live or retained.
func (s *Session) lose(g *Grant, cause error) {
	s.makeLossFinal(g, cause)
	s.endGrant(g, cause)
	s.endRetention(g)
}

// beginRelease records that the program has released a grant, which has just ended.
func (s *Session) beginRelease(g *Grant, mode releaseMode) {
	g.release.setMode(mode)
	s.setState(g, stateReleasing, g.cause)
}

// completeRelease records the result of a release. A grant that the client has released by itself
// stays ended, so that the program's Release still reports the loss.
func (s *Session) completeRelease(g *Grant, result error) {
	g.release.err = result
	if g.state == stateReleasing {
		s.setState(g, stateReleased, g.cause)
	}
	if g.release.done != nil {
		close(g.release.done)
	}
}

// replace ends a grant in any state, without a release, because its lock has passed to a detached
// hold or to a converted grant.
func (s *Session) replace(g *Grant, cause error) {
	s.endGrant(g, cause)
	s.setState(g, stateReleased, cause)
}
