package session

import (
	"errors"
	"time"
)

// Suppose that the cluster is down for 10 s. The local lease runs out, so the work must stop. But
// machine time has stopped too, and the cluster returns with the session and its locks intact. So
// the grants are only interrupted: once package lease has the proof (C2), they are valid again.

// An interruption is the cause of the grants whose session's local lease has run out.
type interruption struct {
	error
	session *Session
}

func (i *interruption) Unwrap() error { return i.error }

// isInterrupted reports whether a grant's cause says that its local lease has run out, and that the
// service is not known to have ended it.
func isInterrupted(err error) bool {
	_, is := errors.AsType[*interruption](err)
	return is
}

// interrupt makes all of the application's grants fail their checks. mu must be held.
func (s *Session) interrupt(cause error, now time.Duration) {
	for _, g := range s.grants {
		if !g.state.isHeld() {
			continue
		}
		//fault:function-hides-interruption false
		if g.functions.Load() > 0 && g.contexts != nil {
			g.contexts.workLoss = cause
		}
		s.expireGrant(g, cause)
		// A run's slot has a deadline. And the service knows an upgraded grant by another ID, so
		// the event of its loss would not name this one.
		//fault:job-revived g.run == nil -> true
		//fault:upgraded-grant-revived !g.upgrades.isInDoubt() -> true
		if g.run == nil && !g.upgrades.isInDoubt() {
			s.interrupted = append(s.interrupted, g)
		}
	}
	s.interruptedAt = now
	s.renewals.wanted = true
	s.wakeRenewals()
}

// reviveIfProven makes the interrupted grants valid again if the service has kept them. mu must be
// held.
func (s *Session) reviveIfProven() {
	//fault:closing-client-revives s.client.running.draining.Err() != nil -> false
	if len(s.interrupted) == 0 || s.client.running.draining.Err() != nil {
		return
	}
	now := s.now()
	if !s.lease.Revives(s.interruptedAt, now, s.seen) {
		return
	}
	revived := 0
	for _, g := range s.interrupted {
		if s.revive(g, now) {
			revived++
		}
	}
	s.interrupted = nil
	if revived > 0 {
		s.spawn(func() { s.client.config.Logger.Info("grants valid again", "count", revived) })
	}
}
