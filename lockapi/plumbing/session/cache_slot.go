package session

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

const (
	// recallCost is how many local acquires make up for a recall.
	recallCost = 2
	// creditMax bounds what earlier local acquires count for, beyond one recall of each grant. A
	// name that becomes contended is then paused after a few recalls.
	creditMax = 16
	// pauseMin and pauseMax bound how long a name is not cached after recalls that were not worth
	// it.
	pauseMin, pauseMax = time.Second, time.Minute
	// urgentPause is the pause after a try's recall: enough for an etcd or Redis client's request.
	urgentPause = 100 * time.Millisecond
	// blockGrowth is how much larger a block is than the previous one, if that ran out.
	blockGrowth = 4
)

// A cacheSlot holds one name's idle grants, and what the client has learned about the name.
type cacheSlot struct {
	mu     sync.Mutex // guards the next two fields and the slot's cachedGrants; taken after Session.mu
	idle   []*Grant   // all in one mode, unless a recall is in flight; the most recent last
	credit int        // local acquires, less the cost of recalls

	// Guarded by Session.mu.
	grants      int    // that have not ended
	block       uint32 // tokens to ask for
	pause       time.Duration
	pausedUntil time.Duration
	forgetAt    time.Duration // once it has no grants
}

// acquireLocally starts a hold on an idle cached grant, or returns nil.
func (c *Client) acquireLocally(ctx context.Context, q *Request, within chain) *Grant {
	s := c.caching.Load()
	if s == nil || !q.hasValidCacheTime() || !q.hasValidMaxWaiters() || q.cacheConflict() != "" || ctx.Err() != nil {
		return nil
	}
	slot := s.cache.slot(q.Spec.Name)
	if slot == nil {
		return nil
	}
	now := s.now()
	slot.mu.Lock()
	defer slot.mu.Unlock()
	last := len(slot.idle) - 1
	if last < 0 || slot.idle[last].spec.Mode != q.Spec.Mode {
		return nil
	}
	//fault:local-acquire-ignores-lease false
	if now >= s.cache.ends() {
		return nil
	}
	g := slot.idle[last]
	slot.idle[last], slot.idle = nil, slot.idle[:last]
	slot.credit++
	//fault:local-token-repeated skip
	g.token++
	g.cached.released = false
	g.cached.index = -1
	g.cached.since = now
	g.within = within
	g.Public = c.config.NewHold(g.spec.Name, Hold{g, g.token})
	return g
}

// releaseLocally ends a hold, and leaves its grant idle. If it returns false, the grant is pinned,
// and the caller must release it.
func (h Hold) releaseLocally() bool {
	g, c := h.grant, h.grant.cached
	now := g.session.now()
	c.slot.mu.Lock()
	defer c.slot.mu.Unlock()
	if !h.isCurrentLocked() {
		return true
	}
	c.pinned = c.pinned || g.token == c.last || now >= g.session.cache.ends()
	if c.pinned {
		return false
	}
	c.released = true
	if c.observed { // the context ends before the next hold begins
		c.observed = false
		c.slot.mu.Unlock()
		g.cancelContexts()
		c.slot.mu.Lock()
		if c.pinned {
			return false
		}
	}
	c.index = len(c.slot.idle)
	c.since = now
	g.within = nil
	c.slot.idle = append(c.slot.idle, g)
	return true
}

// cancelContexts cancels the contexts of a cached grant's hold, which must have some.
func (g *Grant) cancelContexts() {
	g.session.mu.Lock()
	contexts := g.contexts
	if g.cause == nil {
		contexts.end(context.Canceled)
		g.contexts = nil
	}
	g.session.unlock()
	contexts.cancel()
}

// pin keeps a cached grant from being reused, and reports whether it is idle.
func (g *Grant) pin() (idle bool) {
	c := g.cached
	c.slot.mu.Lock()
	defer c.slot.mu.Unlock()
	c.pin()
	return c.index >= 0
}

// pin is Grant.pin while slot.mu is held. An idle grant leaves the list, but still counts as idle.
func (c *cachedGrant) pin() {
	if !c.pinned && c.index >= 0 {
		idle, last := c.slot.idle, len(c.slot.idle)-1
		idle[c.index], idle[last].cached.index = idle[last], c.index
		c.slot.idle = slices.Delete(idle, last, last+1)
	}
	c.pinned = true
}

// recalled charges a recall to the name, and pauses its caching if it has not paid off. Session.mu
// must be held.
func (slot *cacheSlot) recalled(now time.Duration) {
	slot.mu.Lock()
	defer slot.mu.Unlock()
	if most := creditMax + recallCost*slot.grants; slot.credit >= most {
		slot.credit, slot.pause = most, 0
	}
	slot.credit -= recallCost
	if slot.credit >= 0 {
		return
	}
	slot.credit = 0
	if now >= slot.pausedUntil {
		slot.pause = min(max(2*slot.pause, pauseMin), pauseMax)
		slot.pausedUntil = now + slot.pause
	}
}

// ended sizes the name's next block by what a pinned grant has used of its own. Session.mu must be
// held.
func (slot *cacheSlot) ended(g *Grant, now time.Duration) {
	next := 2 * (g.token - g.cached.first + 1)
	if g.token == g.cached.last {
		next = max(next/2*blockGrowth, api.Token(slot.block))
	}
	slot.block = uint32(min(max(next, api.BlockMin), api.BlockMax))
	slot.grants--
	slot.forgetAt = now + 2*slot.pause + pauseMin // so that the next pause can double
}
