package lease

import (
	"iter"
	"maps"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

const recallTimeout = time.Duration(api.RecallTimeout)

// CacheTerm is how long a cache's lease lasts from the command that extends it.
const CacheTerm = recallTimeout - recallTimeout/marginDivisor

// A Cache is the lease on all of a session's cached grants. The zero value is an empty cache.
//
// It lasts for api.RecallTimeout from the basis, a machine time before which no grant has an
// unanswered recall (C1). A renewal's response names the session's last event, so once that has
// arrived, every other recall happens after the renewal (C2).
type Cache struct {
	grants   int
	deadline time.Duration // never decreases while there are grants (L6)
	basis    api.Instant   // no cached grant has an unanswered recall from before it
	heard    api.Instant   // every event from before it has arrived
	// heard becomes heardNext when the event awaited has arrived, unless that is 0.
	heardNext  api.Instant
	awaited    api.EventID
	unanswered map[api.GrantID]api.Instant // the time of each recall
}

// Deadline returns the local time at which the lease on the cached grants ends, apart from the
// session's. The caller must end them at that time, before it calls any other method.
func (c *Cache) Deadline(l *Lease) time.Duration {
	span := l.spanTo(c.basis.Add(api.RecallTimeout), recallTimeout)
	c.deadline = max(c.deadline, l.newest.sent+span-Margin(recallTimeout))
	return c.deadline
}

// Admit adds a grant that was granted at this machine time and has no known recall, if the lease
// covers it (C4) and ends after the local time needed. It reports whether it did.
func (c *Cache) Admit(l *Lease, granted api.Instant, needed time.Duration) bool {
	own := max(c.heard, granted)
	//fault:new-grant-raises-basis true
	if c.grants == 0 {
		c.basis = own
		//fault:empty-cache-keeps-deadline skip
		c.deadline = 0
	}
	//fault:grant-before-basis-cached false
	if own < c.basis {
		return false
	}
	if needed >= c.Deadline(l) {
		return false
	}
	c.grants++
	return true
}

// Remove removes an admitted grant that has ended, or that the service has agreed to keep.
func (c *Cache) Remove(id api.GrantID) {
	c.grants--
	delete(c.unanswered, id)
}

// Recalled records that an admitted grant was recalled at this machine time. Call it before Seen.
func (c *Cache) Recalled(id api.GrantID, at api.Instant) {
	if c.unanswered == nil {
		c.unanswered = make(map[api.GrantID]api.Instant)
	}
	c.unanswered[id] = at
}

// Unanswered returns the recalled grants, in no particular order.
func (c *Cache) Unanswered() iter.Seq[api.GrantID] { return maps.Keys(c.unanswered) }

// Renewed records the response to a successful renewal. All events up to seen have been handled.
func (c *Cache) Renewed(r *api.Result, seen api.EventID) {
	//fault:missed-recall-extends-lease true
	if r.LastEvent() <= seen {
		c.hear(r.At)
	} else if c.awaited == 0 {
		c.heardNext, c.awaited = r.At, r.LastEvent()
	}
}

// Seen records that all events up to this one have been handled.
func (c *Cache) Seen(seen api.EventID) {
	//fault:any-event-raises-basis true
	if c.awaited != 0 && c.awaited <= seen {
		c.awaited = 0
		c.hear(c.heardNext)
	}
}

// hear records that every event from before a machine time has been handled, and extends the lease.
func (c *Cache) hear(at api.Instant) {
	c.heard = max(c.heard, at)
	basis := c.heard
	for _, recalled := range c.unanswered {
		//fault:unanswered-recall-extends-lease skip
		basis = min(basis, recalled) // the answer might be lost (C3)
	}
	c.basis = max(c.basis, basis)
}
