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

var errRetained = fmt.Errorf("%w: this owner has not released its lost grant", backend.ErrNotAcquired)

// A retention is an expired grant that the service might still have.
type retention struct {
	grant *Grant
	limit *time.Timer   // releases a grant under which no function runs
	over  chan struct{} // closed when the release is queued, or has become unnecessary
}

// retain keeps the lock of a grant that has just expired. mu must be held.
func (s *Session) retain(g *Grant) {
	limit := time.AfterFunc(s.ttl, func() {
		// A program might not release a grant that it has lost, whereas Do always does (R2).
		//fault:limit-releases-under-work true
		if g.functions.Load() == 0 {
			//fault:lost-grant-kept-forever skip
			g.releaseRetained()
		}
	})
	s.retained[g.id] = &retention{grant: g, limit: limit, over: make(chan struct{})}
	if g.cached != nil {
		//fault:retained-grant-stays-cached skip
		s.keep(g) // otherwise a recall would end it
	}
}

// endRetention reports whether the grant was retained, and forgets it. mu must be held.
func (s *Session) endRetention(g *Grant) bool {
	r := s.retained[g.id]
	if r == nil {
		return false
	}
	delete(s.retained, g.id)
	r.limit.Stop()
	close(r.over)
	return true
}

// releaseRetained releases the grant in the background if it is retained.
func (g *Grant) releaseRetained() {
	s := g.session
	s.mu.Lock()
	defer s.unlock()
	if s.endRetention(g) {
		s.releaseExpired(g)
	}
}

// releaseExpired releases an expired grant ahead of the session's later acquires. mu must be held.
func (s *Session) releaseExpired(g *Grant) {
	release := orphanRelease{grant: g.id, expired: true, used: !g.unused, awaited: g.cached != nil}
	if g.run != nil {
		// A separate report would come after a waiting tick has got the slot (R3).
		//fault:release-precedes-result skip
		release.job = g.run.end
	}
	s.releaseLater(release)
}

// awaitRetained delays an acquire while its owner's lost grant of the same lock is retained. The
// service would take it for a re-entry, which has the lost token and overtakes the waiters.
func (s *Session) awaitRetained(ctx context.Context, q *Request, wait bool) error {
	for r := s.retainedFor(ctx, q); r != nil; r = s.retainedFor(ctx, q) {
		if !wait {
			return errRetained
		}
		select {
		case <-r.over:
		case <-s.client.running.draining.Done():
			return backend.ErrClosed
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", errRetained, ctx.Err())
		}
	}
	return nil
}

// retainedFor returns a retention that the acquire must wait for, or nil. A grant's own work would
// wait for itself, so it does re-enter. Except in a campaign, the owner says that it is that work.
func (s *Session) retainedFor(ctx context.Context, q *Request) *retention {
	within, isCampaign := chainOf(ctx), ctx.Value(campaignKey{}) != nil
	s.mu.Lock()
	defer s.unlock()
	s.expire(s.now())
	for _, r := range s.retained {
		g := r.grant
		isItsWork := within.has(Hold{g, g.token}) || !isCampaign && g.functions.Load() > 0
		if g.owner == q.Owner && !isItsWork && slices.ContainsFunc(g.specs(), q.includes) {
			return r
		}
	}
	return nil
}

// includes reports whether the request is for a lock of the same name.
func (q *Request) includes(held api.LockSpec) bool {
	hasName := func(wanted api.LockSpec) bool { return wanted.Name == held.Name }
	return hasName(q.Spec) || slices.ContainsFunc(q.Specs, hasName)
}
