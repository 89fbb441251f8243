package session

import (
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// keepDelay is how long the response to a recall waits for the hold to end, unless the recall is
// urgent. Most holds are shorter, and their release is the response.
const keepDelay = 100 * time.Millisecond

// A recallState holds the channels of a grant that accepts recalls. Session.mu guards it.
type recallState struct {
	wanted chan struct{} // closed when the grant is recalled; nil until Wanted is called
	kept   chan struct{} // closed when its OpKeep has a response; nil until that is sent
}

func (g *Grant) recalls() *recallState {
	if g.recall == nil {
		g.recall = new(recallState)
	}
	return g.recall
}

// Wanted returns a channel that is closed when the grant is recalled. Ordinary grants accept
// recalls only from the first call on, so that the others cost no event.
func (g *Grant) Wanted() <-chan struct{} {
	s := g.session
	s.mu.Lock()
	defer s.unlock()
	r := g.recalls()
	if r.wanted != nil {
		return r.wanted
	}
	r.wanted = make(chan struct{})
	switch {
	case g.wanted:
		close(r.wanted)
	case g.cached == nil && g.cause == nil && s.client.capabilities.Recalls:
		s.keep(g)
	}
	return r.wanted
}

// handleRecall handles a recall, which can overtake its grant. One for a grant that has ended has
// crossed the release, or the release is still queued behind others of the same sweep.
func (s *Session) handleRecall(o *api.Outcome) {
	//fault:recall-ignored false
	if g := s.grants[o.Result.Grant]; g != nil {
		s.recalled(g, o.Result.At)
		if o.Result.Urgent() && g.cached != nil {
			s.recalledUrgently(g)
		}
	} else if a := s.acquires[o.Key.Seq]; a != nil {
		//fault:early-recall-forgotten skip
		a.recalled = true
	} else {
		s.hurryReleases()
	}
}

// recalled notifies a grant's holder of a recall at this machine time. It returns a cached grant
// that is idle, and schedules the response for one in use. mu must be held.
func (s *Session) recalled(g *Grant, at api.Instant) {
	if !g.wanted {
		s.client.recalls.Add(1)
		g.wanted = true
		if g.recall != nil && g.recall.wanted != nil {
			close(g.recall.wanted)
		}
		if g.cached != nil {
			g.cached.slot.recalled(s.now())
		}
	}
	if s.isCached(g) && !s.retire(g) {
		s.cache.lease.Recalled(g.id, at)
		if s.cache.keepAt == 0 {
			s.cache.keepAt = s.now() + keepDelay
			s.wakeRenewals()
		}
	}
}

// recalledUrgently follows recalled if a request needs to know now whether a cached grant is in
// use. That request might not be in the queue, so the name is not cached again before it has had
// its turn. mu must be held.
func (s *Session) recalledUrgently(g *Grant) {
	slot := g.cached.slot
	slot.pausedUntil = max(slot.pausedUntil, s.now()+urgentPause)
	if s.isCached(g) {
		s.keep(g)
	}
}

// keepRecalled responds to the recalls of the cached grants that are still in use, if that is due.
// mu must be held.
func (s *Session) keepRecalled(now time.Duration) {
	if c := &s.cache; c.keepAt != 0 && now >= c.keepAt {
		c.keepAt = 0
		for id := range c.lease.Unanswered() {
			s.keep(s.grants[id])
		}
	}
}

// keep tells the service, once, that a grant is in use and accepts recalls. A cached grant is an
// ordinary one as soon as the response arrives. mu must be held.
func (s *Session) keep(g *Grant) <-chan struct{} {
	r := g.recalls()
	if r.kept != nil {
		return r.kept
	}
	r.kept = make(chan struct{})
	if g.cached != nil {
		g.pin()
	}
	c, done := api.Command{Op: api.OpKeep, Grant: g.id, Token: g.token}, r.kept
	s.spawn(func() {
		_ = g.awaitDecided(s.ctx)
		if result, err := s.complete(&c, 0); err == nil {
			g.kept(&result)
			close(done)
		}
	})
	return r.kept
}

// kept handles the response to an OpKeep.
func (g *Grant) kept(r *api.Result) {
	s := g.session
	s.mu.Lock()
	switch {
	case r.Status == api.StatusOK:
		s.leaveCache(g)
		if r.WasRecalled() {
			s.recalled(g, r.At)
		}
	case g.cached != nil && g.cause == nil && g.upgrades.running == 0:
		s.expireGrant(g, fmt.Errorf("%w: the service no longer has the grant", backend.ErrLost))
	}
	s.unlock()
}

// awaitKept makes a cached grant an ordinary one. It returns nil once that is so or the grant has
// ended, and otherwise ctx's error.
func (g *Grant) awaitKept(ctx context.Context) error {
	s := g.session
	s.mu.Lock()
	if g.cause != nil {
		s.unlock()
		return nil
	}
	done := s.keep(g)
	s.unlock()
	select {
	case <-done:
	case <-s.ctx.Done():
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}
