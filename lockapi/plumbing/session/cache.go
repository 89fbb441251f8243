package session

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/lease"
)

// A cached grant serves one local hold after another, each with the next token of its block. To the
// service it is one grant (see fsm/cache.go), and to the application each Hold is a grant of its
// own.
//
//	in use   Release            idle, in its slot's list
//	idle     an acquire         in use, with the next token
//	idle     a recall, or time  released
//	in use   a recall, or time  pinned, and kept: see Session.keep
//
// The first two need only the slot's mutex (cache_slot.go). Everything else first pins the grant. A
// pinned grant is never reused, so the rest of the engine treats it like any other.
//
// There is one hold at a time, even for a shared lock, and no local queue. An acquire that finds no
// idle grant goes to the service, whose queue and deadlock detection therefore still cover it.

const (
	// cachedMax bounds a session's cached grants, and the names that it remembers. It is a quarter
	// of the session's limit on grants.
	cachedMax = api.SessionHoldsMax / 4
	// longHoldMin and longHoldMax: a hold that lasts about this long becomes an ordinary one. It
	// then has the session's longer lease, and listings show it.
	longHoldMin, longHoldMax = 2 * time.Second, 3 * time.Second
	// earlyDivisor: an idle grant is returned up to 1/earlyDivisor of its cache time early, so that
	// one sweep returns many.
	earlyDivisor = 8
	// cacheTimeMin keeps sweeps from running constantly.
	cacheTimeMin = 10 * time.Millisecond
)

// A cache holds a session's cached grants. Session.mu guards it, except for slots and until.
type cache struct {
	slots sync.Map // *cacheSlot by name; changed only under Session.mu
	// until is the local time at which the lease on all cached grants ends.
	until atomic.Int64

	names     int // in slots
	grants    map[*Grant]struct{}
	nextSweep time.Duration
	keepAt    time.Duration // when the OpKeeps that were put off are sent; 0 if there are none
	lease     lease.Cache
}

// A cachedGrant is the extra state of a grant that the service has granted as cached.
type cachedGrant struct {
	slot        *cacheSlot
	first, last api.Token     // its block
	granted     api.Instant   // machine time
	keepFor     time.Duration // how long it may be idle

	// Guarded by slot.mu. So are Grant.token, Grant.within and Grant.Public, until it is pinned.
	released bool          // the hold with Grant.token has ended
	observed bool          // that hold has a context
	pinned   bool          // it is not reused
	index    int           // in its slot's list if it is idle; otherwise -1
	since    time.Duration // when it became idle, or was acquired
}

// CacheStats counts what a client's cache has done.
type CacheStats struct {
	Cached        int
	LocalAcquires uint64
	Recalls       uint64
}

// CacheStats returns the counts since the client was created.
func (c *Client) CacheStats() CacheStats {
	s := c.caching.Load()
	if s == nil {
		return CacheStats{Recalls: c.recalls.Load()}
	}
	s.mu.Lock()
	defer s.unlock()
	stats := CacheStats{Cached: len(s.cache.grants), LocalAcquires: c.localAcquires.Load(), Recalls: c.recalls.Load()}
	for g := range s.cache.grants {
		g.cached.slot.mu.Lock()
		stats.LocalAcquires += uint64(g.token - g.cached.first)
		g.cached.slot.mu.Unlock()
	}
	return stats
}

// blockFor returns how many tokens an acquire of a name asks for, or 0 if it is not to be cached.
func (s *Session) blockFor(name string) uint32 {
	s.mu.Lock()
	defer s.unlock()
	switch slot := s.cache.slot(name); {
	case len(s.cache.grants) >= cachedMax:
		return 0
	case slot == nil && s.cache.names < cachedMax:
		return api.BlockMin
	case slot == nil || s.now() < slot.pausedUntil:
		return 0
	default:
		return slot.block
	}
}

func (c *cache) slot(name string) *cacheSlot {
	found, _ := c.slots.Load(name)
	slot, _ := found.(*cacheSlot)
	return slot
}

// newCachedGrant returns the extra state of a grant whose acquire got the result r. mu must be
// held.
func (s *Session) newCachedGrant(a *pendingAcquire, r *api.Result) *cachedGrant {
	name := a.cmd.Specs[0].Name
	slot := s.cache.slot(name)
	if slot == nil {
		slot = &cacheSlot{block: api.BlockMin}
		s.cache.slots.Store(name, slot)
		s.cache.names++
	}
	slot.grants++
	return &cachedGrant{
		slot: slot, first: r.Token, last: r.Token + api.Token(r.BlockSize()) - 1, granted: r.At,
		keepFor: a.keepFor, index: -1,
	}
}

// admit adds a grant to the cache when it is handed to the application, unless it is wanted already
// or the cache's lease does not cover it with time for a renewal. mu must be held.
func (s *Session) admit(g *Grant, now time.Duration) {
	c := &s.cache
	if g.wanted || len(c.grants) >= cachedMax || !c.lease.Admit(&s.lease, g.cached.granted, now+cacheRenewal) {
		return
	}
	if c.grants == nil {
		c.grants = make(map[*Grant]struct{})
		s.client.caching.Store(s)
	}
	c.grants[g], g.cached.since = struct{}{}, now
	s.publishCacheLease()
	c.nextSweep = min(c.nextSweep, now+min(g.cached.keepFor, longHoldMax))
	if at, _ := s.cacheDueAt(); at < s.renewals.nextCheck {
		s.wakeRenewals()
	}
}

// isCached reports whether the cache's lease applies to a grant. mu must be held.
func (s *Session) isCached(g *Grant) bool {
	if g.cached == nil {
		return false
	}
	_, admitted := s.cache.grants[g]
	return admitted
}

// secure makes a new grant that was not admitted an ordinary one, because the service might
// otherwise end it. It returns neither a grant nor an error if that has happened already.
func (s *Session) secure(ctx context.Context, g *Grant) (*Grant, error) {
	s.mu.Lock()
	admitted := s.isCached(g)
	s.unlock()
	if admitted {
		return g, nil
	}
	if err := g.awaitKept(ctx); err != nil {
		s.mu.Lock()
		s.discard(g)
		s.unlock()
		return nil, fmt.Errorf("%w: %w", backend.ErrUnknown, err) // the lock is held until that release
	}
	if !g.Valid() {
		g.releaseRetained()
		return nil, nil
	}
	return g, nil
}

// leaveCache removes a grant from the cache, because it has ended or is an ordinary one now. It
// must be pinned. mu must be held.
func (s *Session) leaveCache(g *Grant) {
	if s.isCached(g) {
		delete(s.cache.grants, g)
		s.cache.lease.Remove(g.id)
		s.client.localAcquires.Add(uint64(g.token - g.cached.first))
	}
}

// endCached is the part of finish that concerns the cache. It reports whether the grant was idle.
func (s *Session) endCached(g *Grant) (idle bool) {
	idle = g.pin()
	s.leaveCache(g)
	g.cached.slot.ended(g, s.now())
	return idle
}

// retire pins a grant, and returns it to the service if it is idle. mu must be held.
func (s *Session) retire(g *Grant) (idle bool) {
	idle = g.pin()
	if idle {
		s.discard(g)
	}
	return idle
}

// discard ends a grant that the application does not hold, and releases it. mu must be held.
func (s *Session) discard(g *Grant) {
	if g.cause == nil || s.endRetention(g) {
		s.finish(g, context.Canceled)
		s.releaseLater(orphanRelease{grant: g.id, used: true, awaited: g.wanted})
	}
}

// cacheDueAt returns when the cache next needs a sweep, a renewal or an OpKeep. mu must be held.
func (s *Session) cacheDueAt() (at time.Duration, ok bool) {
	c := &s.cache
	at = c.nextSweep
	if c.keepAt != 0 {
		at = min(at, c.keepAt)
	}
	if len(c.grants) > 0 {
		at = min(at, s.renewCacheAt())
	}
	return at, c.names > 0
}

// sweepCache returns the grants that have been idle for their cache time, keeps long holds, and
// forgets unused names. mu must be held.
func (s *Session) sweepCache(now time.Duration) {
	c := &s.cache
	if now < c.nextSweep {
		return
	}
	c.nextSweep = now + longHoldMax
	for g := range c.grants {
		switch next, due := g.pinIfDue(now); {
		case !due:
			c.nextSweep = min(c.nextSweep, next)
		case !s.retire(g):
			s.keep(g)
		}
	}
	for name, slot := range c.slots.Range {
		if slot := slot.(*cacheSlot); slot.grants == 0 && now >= slot.forgetAt {
			c.slots.Delete(name)
			c.names--
		}
	}
}

// pinIfDue pins a grant that has been idle, or in use, for too long. Otherwise it returns when that
// can be so at the earliest.
func (g *Grant) pinIfDue(now time.Duration) (next time.Duration, due bool) {
	c := g.cached
	c.slot.mu.Lock()
	defer c.slot.mu.Unlock()
	if c.index >= 0 {
		next, due = c.since+c.keepFor, now-c.since >= c.keepFor-c.keepFor/earlyDivisor
	} else {
		next, due = min(c.since+longHoldMax, now+c.keepFor), now-c.since >= longHoldMin
	}
	if due {
		c.pin()
	}
	return next, due
}
