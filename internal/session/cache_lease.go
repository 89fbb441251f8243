package session

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// The service ends a cached grant api.RecallTimeout after it has recalled it, even if the recall
// never arrives and the session is renewed. So the client uses its cached grants only for that long
// after a machine time before which none has an unanswered recall.
//
// A grant is not recalled before it is granted. Later, renewals provide such times: a response that
// was applied at A names the session's last event, and once all events up to that one have arrived,
// every other recall happens at A or later.

// cacheRenewal is the longest interval between renewals while the cache is not empty.
const cacheRenewal = time.Duration(api.RecallTimeout) / renewDivisor

// A cacheLease tracks up to when the client knows of all recalls.
type cacheLease struct {
	basis api.Instant // no cached grant has an unanswered recall from before it
	heard api.Instant // every event from before it has arrived
	// heard becomes heardNext when the event awaited has arrived, unless that is 0.
	heardNext api.Instant
	awaited   api.EventID
	// unanswered has the time of each recall whose OpKeep has no response yet.
	unanswered map[*Grant]api.Instant
	keepAt     time.Duration // when the OpKeeps that were put off are sent; 0 if there are none
}

// ends returns the local time at which the lease on all cached grants ends. It needs no mutex.
func (c *cache) ends() time.Duration { return time.Duration(c.until.Load()) }

// cachedUntil returns when a lease with this basis ends, apart from the session's.
func (s *Session) cachedUntil(basis api.Instant) time.Duration {
	return s.lease.earliest(basis.Add(api.RecallTimeout)) - marginOf(time.Duration(api.RecallTimeout))
}

// publishCacheLease updates cache.until. Expired grants must have been ended. mu must be held.
func (s *Session) publishCacheLease() {
	s.cache.until.Store(int64(min(s.lease.sessionUntil(), s.cachedUntil(s.cache.basis))))
}

// leaseCache reports whether the cache's lease can cover a grant that was granted at this machine
// time and has no known recall, and leaves time for a renewal. mu must be held.
func (s *Session) leaseCache(granted api.Instant, now time.Duration) bool {
	c := &s.cache
	own := max(c.heard, granted)
	if len(c.grants) == 0 {
		c.basis = own
		s.publishCacheLease()
	}
	return own >= c.basis && now+cacheRenewal < s.cachedUntil(c.basis)
}

// renewCacheAt returns when the cache needs the next renewal. mu must be held.
func (s *Session) renewCacheAt() time.Duration {
	return max(s.renewals.sent, s.lease.earliest(s.cache.basis)) + cacheRenewal
}

// renewedCache takes note of a successful renewal's response. mu must be held.
func (s *Session) renewedCache(r *api.Result) {
	if last := r.LastEvent(); last <= s.seen {
		s.hear(r.At)
	} else if s.cache.awaited == 0 {
		s.cache.heardNext, s.cache.awaited = r.At, last
	}
}

// handledEvents follows the handling of an event. mu must be held.
func (s *Session) handledEvents() {
	if c := &s.cache; c.awaited != 0 && c.awaited <= s.seen {
		c.awaited = 0
		s.hear(c.heardNext)
	}
}

// hear records that every event from before a machine time has been handled, and extends the
// cache's lease. mu must be held.
func (s *Session) hear(at api.Instant) {
	c := &s.cache
	c.heard = max(c.heard, at)
	if len(c.grants) == 0 {
		return
	}
	s.expire(s.now())
	basis := c.heard
	for _, recalled := range c.unanswered {
		//fault:unanswered-recall-extends-lease skip
		basis = min(basis, recalled)
	}
	c.basis = max(c.basis, basis)
	s.publishCacheLease()
}

// expireCache ends all cached grants if their lease has run out. mu must be held.
func (s *Session) expireCache(now time.Duration) {
	//fault:cache-lease-never-expires false
	if len(s.cache.grants) > 0 && now >= s.cache.ends() {
		cause := fmt.Errorf("%w: it was cached, and the service did not confirm in time that it was not recalled",
			backend.ErrLost)
		for g := range s.cache.grants {
			s.expireGrant(g, cause)
		}
	}
}
