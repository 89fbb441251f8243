package session

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// The service often still has the lock of a lost grant, and the work might be slow to stop. If the
// client released it now, a standby would start next to that work. So a deadline only notifies the
// holder (R1), and the session retains the lock until Release.
//
// The exception is a leader whose context has been canceled. It might never work again, and never
// resign. So it stays lost, and the client resigns for it after a grace period (R2). leader.go has
// the same rule for a leader that only checks.

const (
	// graceTTLs and graceMin make up the grace period. The minimum is what Kubernetes gives a
	// process to stop, so that a short TTL does not cut a shutdown short.
	graceTTLs = 3
	graceMin  = 30 * time.Second
)

var (
	errRetained = fmt.Errorf("%w: this candidate has not resigned its lost leadership", backend.ErrNotAcquired)
	errResigned = fmt.Errorf("%w: the client resigned for this leader after the grace period", backend.ErrLost)
)

// A retention lasts from a grant's loss until its release or the service ends it, even if it is
// valid again. Session.mu guards it.
type retention struct {
	grant   *Grant
	cause   error
	since   time.Duration // on the session's clock
	grace   *time.Timer   // set once a leader has been told to stop
	silence *time.Timer   // see awaitCheck
	changed chan struct{} // closed when the grant is revived, or the retention ends
}

// stop ends the retention's timers, and wakes those who wait for it.
func (r *retention) stop() {
	if r.grace != nil {
		r.grace.Stop()
	}
	if r.silence != nil {
		r.silence.Stop()
	}
	close(r.changed)
}

// beginRetention adds the retention of a grant that has just expired. mu must be held.
func (s *Session) beginRetention(g *Grant) {
	s.retained[g.id] = &retention{grant: g, cause: g.cause, since: s.now(), changed: make(chan struct{})}
	s.hasRetained.Store(true)
	if len(s.retained) == 1 || s.remindAfter != s.ttl { // a series of losses must not postpone it
		s.remindAfter = s.ttl
		s.reminder.Reset(s.remindAfter)
	}
	//fault:lost-leader-stays false
	if g.contexts != nil && g.contexts.hasListener() {
		g.knownLost = true
		s.tellToStop(g)
	}
}

// remind warns of the retained locks, at doubling intervals. A program that has stopped without a
// release looks the same as one that still works, unless that has found its grant valid again or
// has never learned of the loss.
func (s *Session) remind() {
	s.mu.Lock()
	var oldest *Grant
	count := 0
	for _, r := range s.retained {
		if g := r.grant; !g.state.isLive() || g.knownLost {
			count++
			if oldest == nil || g.id < oldest.id {
				oldest = g
			}
		}
	}
	if count == 0 {
		s.remindAfter = 0
		s.unlock()
		return
	}
	s.remindAfter *= 2
	s.reminder.Reset(s.remindAfter)
	s.unlock()
	why := "the program has not released it"
	if oldest.functions.Load() > 0 {
		why = "its function has not returned"
	}
	s.client.alertLog.Warn("lockd: still holding a lock that was reported lost, because "+why,
		"name", oldest.spec.Name, "others", count-1)
}

func (s *Session) gracePeriod() time.Duration { return max(graceTTLs*s.ttl, graceMin) }

// tellToStop starts the grace period of a lost grant, if it is a retained leadership. mu must be
// held.
func (s *Session) tellToStop(g *Grant) {
	r := s.retained[g.id]
	//fault:any-holder-is-resigned g.term == nil -> false
	if g.term == nil || r == nil || r.grace != nil {
		return
	}
	period := s.gracePeriod()
	r.grace = time.AfterFunc(period, func() {
		s.mu.Lock()
		resigns := s.releaseIfRetained(g)
		if resigns {
			g.cause = errResigned
		}
		s.unlock()
		if resigns {
			s.client.alertLog.Error("lockd: resigned for a leader that did not stop within the grace period",
				"name", g.spec.Name, "period", period)
		}
	})
}

// releaseRetained is the release of a grant that the caller has found to be lost.
func (g *Grant) releaseRetained() {
	g.session.mu.Lock()
	defer g.session.unlock()
	g.session.releaseIfRetained(g)
	g.stopEnclosing()
}

// releaseIfRetained reports whether the grant was retained, and if so releases it in the
// background. mu must be held.
func (s *Session) releaseIfRetained(g *Grant) bool {
	r := s.retained[g.id]
	if r == nil {
		return false
	}
	if d := s.detachOf(g); d != nil {
		s.withdrawDetach(d, r.cause, false)
		return true
	}
	s.endGrant(g, r.cause) // it might have been revived since the caller's check
	s.endRetention(g)
	s.releaseExpired(g)
	return true
}

// releaseExpired releases an expired grant ahead of the session's later acquires. mu must be held.
func (s *Session) releaseExpired(g *Grant) {
	release := orphanRelease{grant: g.id, expired: g, used: !g.release.isVoid}
	if g.run != nil {
		// A separate report would come after a waiting tick has got the slot (R3).
		//fault:release-precedes-result skip
		release.job = g.run.end
	}
	s.releaseLater(release)
}

// checkReentry keeps an acquire from re-entering its owner's lost grant, which would give it the
// lost token, ahead of the waiters. A campaign waits for the end of its candidate's lost term. Any
// other acquire is part of the work that must stop, and fails.
func (s *Session) checkReentry(ctx context.Context, q *Request) error {
	for {
		changed, lost := s.lostEntry(q, isCampaign(ctx))
		if lost == nil || !isCampaign(ctx) {
			return lost
		}
		select {
		case <-changed:
		case <-s.client.running.draining.Done():
			return backend.ErrClosed
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", errRetained, ctx.Err())
		}
	}
}

// lostEntry returns the loss of a retained grant that an acquire would re-enter, or nil. A campaign
// tells such a term to stop even if it is valid again: its candidate has evidently left it.
func (s *Session) lostEntry(q *Request, isCampaign bool) (changed <-chan struct{}, lost error) {
	s.mu.Lock()
	defer s.unlock()
	s.expire(s.now())
	if s.revived == len(s.retained) && !isCampaign { // they can be many, and last for months
		return nil, nil
	}
	for _, r := range s.retained {
		g := r.grant
		if g.owner != q.Owner || q.ReentersLost || !slices.ContainsFunc(g.specs(), q.includes) {
			continue
		}
		//fault:campaign-leaves-term false
		if isCampaign && g.term != nil {
			s.expireGrant(g, r.cause)
			s.tellToStop(g)
		}
		if !g.state.isLive() {
			return s.retained[g.id].changed, fmt.Errorf("this owner's grant of %q is not valid: %w", g.spec.Name, g.cause)
		}
	}
	return nil, nil
}

// includes reports whether the request is for a lock of the same name.
func (q *Request) includes(held api.LockSpec) bool {
	hasName := func(wanted api.LockSpec) bool { return wanted.Name == held.Name }
	//fault:set-reenters-lost-grant q.Specs -> q.Specs[:0]
	return hasName(q.Spec) || slices.ContainsFunc(q.Specs, hasName)
}
