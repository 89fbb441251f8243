package fsm

import "github.com/lockd-io/lockd/fsm/quota"

// Fullest is how much is used, in percent, of the limit for all clients together that is nearest,
// and which one that is.
func (s *State) Fullest() (percent int, limit string) { return s.quotas.Fullest() }

// limitOf is the limit that a resource has on the wire. The others are those of the keyspace, whose
// responses have a text.
var limitOf = [...]LimitID{
	quota.Sessions:    LimitSessions,
	quota.Grants:      LimitGrants,
	quota.Waiters:     LimitWaiters,
	quota.KeyBytes:    LimitKeyBytes,
	quota.StoredBytes: LimitStoredAll,
}

// checkQuota returns an error status if an identity may not have n more of a resource.
func (s *State) checkQuota(i *identity, r quota.Resource, n int) Result {
	excess, ok := s.quotas.Check(i, r, n)
	if ok {
		return Result{}
	}
	return Result{Status: StatusLimit, Limit: limitOf[r], Value: uint64(excess.Used), Count: uint32(excess.Allowed), Body: excess.Identity}
}

// checkAcquireLimits returns an error status if an acquire would exceed the limits of grants.
func (s *State) checkAcquireLimits(to *session, by *identity, c *Command) Result {
	if c.Converts != 0 {
		return Result{} // there are no more than before
	}
	// Each grant may become an event, and unacknowledged events are kept: so both share a
	// limit.
	if n := int(to.grants) + len(to.events) + len(c.Specs); n > SessionHoldsMax && to.id != ReservedSession {
		return Result{Status: StatusLimit, Limit: LimitSessionHolds, Value: uint64(n)}
	}
	return s.checkQuota(by, quota.Grants, len(c.Specs))
}

// longestQueue is how many wait for that of the names for which most do.
func (s *State) longestQueue(wants []LockSpec) (longest uint32) {
	for i := range wants {
		if l := s.lock(wants[i].Name); l != nil {
			longest = max(longest, l.waiting)
		}
	}
	return longest
}

func (s *State) checkWaitLimits(ss *session, r *request, c *Command) Result {
	if k := (keyOf{r.session, r.key}); r.key != (Nonce{}) && len(s.copiesOf(k)) >= OwnerWaitersMax { // they all end at once
		return Result{Status: StatusLimit, Limit: LimitNameWaiters, Value: OwnerWaitersMax + 1}
	}
	for i := range c.Specs {
		l := s.lock(c.Specs[i].Name)
		if l == nil || l.waiting < OwnerWaitersMax {
			continue
		}
		if !s.mayQueue(l, r.identity) {
			return Result{Status: StatusLimit, Limit: LimitNameWaiters, Value: uint64(l.waiting + 1), Position: uint32(i + 1)}
		}
		if l.kind != KindLock {
			continue
		}
		own := 0
		s.ownersQueue(r.holder, l.name, 0, func(*queueEntry) bool { own++; return own < OwnerWaitersMax })
		s.steps += own
		if own == OwnerWaitersMax {
			return Result{Status: StatusLimit, Limit: LimitNameWaiters, Value: uint64(own + 1), Position: uint32(i + 1)}
		}
	}
	if n := int(ss.waiting) + len(ss.events) + len(c.Specs); n > SessionWaitersMax {
		return Result{Status: StatusLimit, Limit: LimitSessionWaiters, Value: uint64(n)}
	}
	if refusal := s.checkQuota(ss.identity, quota.Grants, 1); refusal.Status != 0 { // the end of the wait becomes an event
		return refusal
	}
	return s.checkQuota(r.identity, quota.Waiters, len(c.Specs))
}

// mayQueue reports whether there is room for an identity in the queue of a lock. Once half of that
// is used, the others must be able to wait, too: the identity may have as many waiters as there are
// places left.
func (s *State) mayQueue(l *lock, by *identity) bool {
	left := NameWaitersMax - int(l.waiting)
	return left > 0 && (by == nil || left > NameWaitersMax/2 || s.quotas.Used(by, quota.Waiters) < left)
}
