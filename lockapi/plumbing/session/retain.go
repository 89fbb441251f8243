package session

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Suppose that the cluster is down for 10 s while a job runs. The local lease ends, but machine
// time has stopped, so the cluster returns with the lock intact. If the client released it now, a
// standby would start the job while this one is still stopping. So a deadline only notifies the
// holder (R1). The grant is lost for good, but the session retains its lock until Release.
//
// Now suppose that a leader checks its grant before each step, and only logs the error. It never
// works again, and never releases. So once the program has seen the loss, the retention ends after
// a grace period (R2). seen.go has the calls that count.
//
// An error skips no deferred Release, so Go needs no bound for skipped releases (R6).

const (
	// graceTTLs and graceMin make up the grace period. The minimum is what Kubernetes gives a
	// process to stop, so that a short TTL does not cut a shutdown short.
	graceTTLs = 3
	graceMin  = 30 * time.Second
)

var errRetained = fmt.Errorf("%w: this candidate has not resigned its lost leadership", backend.ErrNotAcquired)

// A retention is an expired grant that the service might still have. Session.mu guards it.
type retention struct {
	grant   *Grant
	since   time.Duration // on the session's clock
	warning *time.Timer
	// grace has a timer for each kind of evidence, because the weaker one might release nothing.
	grace [evidenceEnd]*time.Timer
	over  chan struct{} // closed when the release is queued, or has become unnecessary
}

// An evidence is a reason to think that the program knows of a loss.
type evidence uint8

const (
	notified evidence = iota // it has a context or a channel, which it might never look at
	checked                  // one of its own calls has reported the loss
	evidenceEnd
)

// retain keeps the lock of a grant that has just expired. mu must be held.
func (s *Session) retain(g *Grant) {
	s.retained[g.id] = &retention{
		grant: g, since: s.now(), warning: time.AfterFunc(s.ttl, g.warnRetained), over: make(chan struct{}),
	}
	s.hasRetained.Store(true)
	//fault:unseen-loss-is-released true
	if g.contexts != nil && g.contexts.notifications > 0 {
		s.beginGrace(g, notified)
	}
}

func (g *Grant) warnRetained() {
	why := "the program has not released it"
	if g.functions.Load() > 0 {
		why = "its function has not returned"
	}
	g.session.client.alertLog.Warn("lockd: still holding a lost lock, because "+why, "name", g.spec.Name)
}

func (s *Session) gracePeriod() time.Duration { return max(graceTTLs*s.ttl, graceMin) }

// beginGrace starts a grant's grace period, if it is retained. mu must be held.
func (s *Session) beginGrace(g *Grant, why evidence) {
	r := s.retained[g.id]
	if r == nil || r.grace[why] != nil {
		return
	}
	//fault:grace-period-ends-job false
	if g.run != nil { // its release must carry its result (R3)
		return
	}
	period := s.gracePeriod()
	//fault:lost-grant-kept-forever return
	r.grace[why] = time.AfterFunc(period, func() {
		// A function releases when it returns. Only a leader's is not expected to return.
		//fault:limit-releases-under-work false
		if why == notified && g.functions.Load() > 0 && !g.isTerm {
			return
		}
		s.mu.Lock()
		released := s.releaseIfRetained(g)
		s.unlock()
		if released {
			s.client.alertLog.Error("lockd: released a lost lock whose work did not stop within the grace period",
				"name", g.spec.Name, "period", period)
		}
	})
}

// endRetention reports whether the grant was retained, and forgets it. mu must be held.
func (s *Session) endRetention(g *Grant) bool {
	r := s.retained[g.id]
	if r == nil {
		return false
	}
	delete(s.retained, g.id)
	r.warning.Stop()
	for _, timer := range r.grace {
		if timer != nil {
			timer.Stop()
		}
	}
	close(r.over)
	return true
}

// releaseRetained is the release of a grant that has already ended.
func (g *Grant) releaseRetained() {
	g.session.mu.Lock()
	defer g.session.unlock()
	g.stopEnclosing()
	g.session.releaseIfRetained(g)
}

// releaseIfRetained reports whether the grant was retained, and if so releases it in the
// background. mu must be held.
func (s *Session) releaseIfRetained(g *Grant) bool {
	retained := s.endRetention(g)
	if retained {
		s.releaseExpired(g)
	}
	return retained
}

// releaseExpired releases an expired grant ahead of the session's later acquires. mu must be held.
func (s *Session) releaseExpired(g *Grant) {
	release := orphanRelease{grant: g.id, expired: true, used: !g.unused}
	if g.run != nil {
		// A separate report would come after a waiting tick has got the slot (R3).
		//fault:release-precedes-result skip
		release.job = g.run.end
	}
	s.releaseLater(release)
}

// checkReentry keeps an acquire from re-entering its owner's retained grant, which would give it
// the lost token, ahead of the waiters. A campaign waits for the end of its candidate's lost term.
// Any other acquire is part of the work that must stop, and fails.
func (s *Session) checkReentry(ctx context.Context, q *Request) error {
	for {
		lost, over := s.retainedFor(q)
		if lost == nil {
			return nil
		}
		if !isCampaign(ctx) {
			return lost
		}
		See(lost)
		select {
		case <-over:
		case <-s.client.running.draining.Done():
			return backend.ErrClosed
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", errRetained, ctx.Err())
		}
	}
}

// retainedFor returns the loss of the retained grants that an acquire would re-enter, or nil. The
// channel is closed when one of them is no longer retained.
func (s *Session) retainedFor(q *Request) (lost *lossError, over <-chan struct{}) {
	s.mu.Lock()
	defer s.unlock()
	s.expire(s.now())
	for _, r := range s.retained {
		g := r.grant
		if g.owner != q.Owner || q.ReentersLost || !slices.ContainsFunc(g.specs(), q.includes) {
			continue
		}
		if lost == nil {
			lost = &lossError{error: fmt.Errorf("release this owner's grant of %q first: %w", g.spec.Name, g.cause)}
			over = r.over
		}
		lost.grants = append(lost.grants, g)
	}
	return lost, over
}

// includes reports whether the request is for a lock of the same name.
func (q *Request) includes(held api.LockSpec) bool {
	hasName := func(wanted api.LockSpec) bool { return wanted.Name == held.Name }
	//fault:set-reenters-lost-grant q.Specs -> q.Specs[:0]
	return hasName(q.Spec) || slices.ContainsFunc(q.Specs, hasName)
}
