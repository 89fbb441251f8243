package session

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/lease"
)

// cacheRenewal is the longest interval between renewals while the cache is not empty.
const cacheRenewal = time.Duration(api.RecallTimeout) / renewDivisor

// ends returns the local time at which the lease on all cached grants ends. It needs no mutex.
func (c *cache) ends() time.Duration { return time.Duration(c.until.Load()) }

// publishCacheLease updates cache.until. Expired grants must have been ended. mu must be held.
func (s *Session) publishCacheLease() {
	if len(s.cache.grants) > 0 {
		s.cache.until.Store(int64(min(s.lease.Deadline(), s.cache.lease.Deadline(&s.lease))))
	}
}

// renewCacheAt returns when the cache needs the next renewal. mu must be held.
func (s *Session) renewCacheAt() time.Duration {
	extended := s.cache.lease.Deadline(&s.lease) - lease.CacheTerm
	return max(s.renewals.sent, extended) + cacheRenewal
}

// handledEvents follows the handling of an event. mu must be held.
func (s *Session) handledEvents() {
	if len(s.cache.grants) > 0 {
		s.expire(s.now())
	}
	s.cache.lease.Seen(s.seen)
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
