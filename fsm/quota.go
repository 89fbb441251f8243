package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// Fullest returns the cluster-wide limit that is closest to exhaustion, and its usage in percent.
func (s *State) Fullest() (percent int, limit string) { return s.quotas.Fullest() }

// QuotaShare returns one identity's quota of a resource, given the other identities' usage and the
// limit that all share. Nodes apply the same rule to their own resources.
func QuotaShare(others, limit int) int { return quota.Share(others, limit) }

// IsNearQuota reports whether used is at least 80% of allowed, and not 0.
func IsNearQuota(used, allowed int) bool { return quota.IsNear(used, allowed) }

// limitOf maps a resource to its LimitID. Keyspace resources have none: their responses carry a
// message.
var limitOf = [...]api.LimitID{
	quota.Sessions:    api.LimitSessions,
	quota.Grants:      api.LimitGrants,
	quota.Waiters:     api.LimitWaiters,
	quota.KeyBytes:    api.LimitKeyBytes,
	quota.StoredBytes: api.LimitStoredAll,
}

// checkQuota returns a rejection if n more of a resource would exceed an identity's quota.
func (s *State) checkQuota(i *identity, r quota.Resource, n int) api.Result {
	excess, ok := s.quotas.Check(i, r, n)
	if ok {
		return api.Result{}
	}
	exceeded := api.Allowance{Identity: excess.Identity, Allowed: uint32(excess.Allowed)}
	return api.OverQuota(limitOf[r], uint64(excess.Used), exceeded)
}

// checkAcquireLimits returns a rejection if an acquire would exceed a limit on grants.
func (s *State) checkAcquireLimits(to *session, by *identity, c *api.Command) api.Result {
	if c.Converts != 0 {
		return api.Result{} // a conversion adds no grants
	}
	// Any grant can turn into an event, which is kept until it is acknowledged, so the two share a
	// limit.
	if n := int(to.grants) + len(to.events) + len(c.Specs); n > api.SessionHoldsMax && to.id != api.ReservedSession {
		return api.OverLimit(api.LimitSessionHolds, uint64(n))
	}
	return s.checkQuota(by, quota.Grants, len(c.Specs))
}

// longestQueue returns the length of the longest of the names' queues.
func (s *State) longestQueue(specs []api.LockSpec) (longest uint32) {
	for i := range specs {
		if l := s.lock(specs[i].Name); l != nil {
			longest = max(longest, l.waiting)
		}
	}
	return longest
}

func (s *State) checkWaitLimits(ss *session, r *request, c *api.Command) api.Result {
	// The waiting duplicates of a request end together, so their number is bounded.
	if k := (idempotencyKey{r.session, r.key}); r.key != (api.Nonce{}) && len(s.duplicatesOf(k)) >= api.OwnerWaitersMax {
		return api.OverLimit(api.LimitOwnerWaiters, api.OwnerWaitersMax+1)
	}
	for i := range c.Specs {
		l := s.lock(c.Specs[i].Name)
		if l == nil || l.waiting < api.OwnerWaitersMax {
			continue
		}
		if refusal := s.checkQueue(l, r.identity); refusal.Status != 0 {
			refusal.Blame(i)
			return refusal
		}
		if c.Specs[i].Kind == api.KindSemaphore {
			continue
		}
		own := 0
		s.ownersQueue(r.holder, l.name, 0, func(*queueEntry) bool { own++; return own < api.OwnerWaitersMax })
		s.steps += own
		if own == api.OwnerWaitersMax {
			refusal := api.OverLimit(api.LimitOwnerWaiters, uint64(own+1))
			refusal.Blame(i)
			return refusal
		}
	}
	if n := int(ss.waiting) + len(ss.events) + len(c.Specs); n > api.SessionWaitersMax {
		return api.OverLimit(api.LimitSessionWaiters, uint64(n))
	}
	if refusal := s.checkQuota(ss.identity, quota.Grants, 1); refusal.Status != 0 { // the wait ends in an event
		return refusal
	}
	return s.checkQuota(r.identity, quota.Waiters, len(c.Specs))
}

// checkQueue returns a rejection unless a lock's queue has room for an identity. Once the queue is
// half full, the identity may have only as many waiters as there are free positions, so that others
// can still join.
func (s *State) checkQueue(l *lock, by *identity) api.Result {
	left := api.NameWaitersMax - int(l.waiting)
	switch {
	case left <= 0:
		return api.OverLimit(api.LimitNameWaiters, uint64(l.waiting+1))
	case by == nil || left > api.NameWaitersMax/2:
		return api.Result{}
	}
	if used := s.quotas.Used(by, quota.Waiters); used >= left {
		return api.OverQuota(api.LimitQueueShare, uint64(used+1), api.Allowance{Identity: by.Name, Allowed: uint32(left)})
	}
	return api.Result{}
}

// An identity is the party charged for a request: the client's name in the policy, or its address.
// The serving node sets it (Command.Identity). The reserved identity, for nodes, operators and
// programs that embed a node, is nil here and "" in commands.
//
// A session, with everything it holds and waits for, belongs to the identity that opened it. A
// sessionless grant belongs to the identity that acquired it.
type identity = quota.Identity

// requester returns the identity charged for an acquire whose grant goes to the session to.
func (s *State) requester(to *session, c *api.Command) *identity {
	if to.id != api.ReservedSession {
		return to.identity
	}
	return s.quotas.Identify(c.Identity)
}

// An identityTable numbers the identities of a snapshot, and codes the records that refer to them.
type identityTable struct {
	positions map[*identity]uint64 // for encoding
	listed    []*identity          // for decoding
	terms     termsCache           // for decoding
}

// numberIdentities returns the table for encoding the view.
func (v *View) numberIdentities() *identityTable {
	positions := make(map[*identity]uint64, v.accounts.Len())
	for a := range v.accounts.Ascend {
		positions[a.Identity] = uint64(len(positions) + 1)
	}
	return &identityTable{positions: positions}
}

// codeIdentity codes an identity as its 1-based position among a snapshot's accounts. 0 is the
// reserved identity.
func (ids *identityTable) codeIdentity(x *codec.Coder[[]byte], i **identity) {
	n := uint64(0)
	if !x.Reads && *i != nil {
		n = ids.positions[*i]
	}
	codec.Number(x, &n)
	if !x.Reads || n == 0 {
		return
	}
	x.Check(n <= uint64(len(ids.listed)))
	if !x.Bad {
		*i = ids.listed[n-1]
	}
}

// codeAccount codes an identity's name. Its usage is recomputed during the restore.
func codeAccount(x *codec.Coder[[]byte], a *quota.Account) {
	name := a.Identity.Title()
	x.Text(&name, api.IdentitySizeMax)
	if x.Reads {
		a.Identity = &identity{Name: name}
		x.Check(name != "")
	}
}

// accounts checks I12.
func (c *checker) accounts() {
	used := make(map[*identity]*quota.Use)
	count := func(i *identity, r quota.Resource, n int) {
		if used[i] == nil {
			used[i] = new(quota.Use)
		}
		used[i][r] += n
	}
	for ss := range from(c.s.sessions, &session{id: api.ReservedSession + 1}) {
		count(ss.identity, quota.Sessions, 1)
		count(ss.identity, quota.Grants, len(ss.events))
		count(ss.identity, quota.Responses, ss.window.charged())
	}
	for g := range c.s.grants.Ascend {
		count(g.identity, quota.Grants, 1)
		count(g.identity, quota.KeyBytes, g.valueSize())
		if ss := c.s.session(g.session); ss == nil && !c.s.hasEnded(g.session) || ss != nil && ss.id != api.ReservedSession &&
			g.identity != ss.identity {
			c.broken("I12: grant %d belongs to %q, and its session to another identity", g.id, g.identity.Title())
		}
	}
	for w := range c.s.parked.Ascend {
		count(w.identity, quota.Waiters, len(w.specs))
	}
	for v := range c.s.stored.Ascend {
		count(v.identity, quota.StoredBytes, v.size())
	}
	c.s.jobTable.Count(count)
	c.s.space.Count(count)
	if name, wrong := c.s.quotas.Wrong(used); wrong {
		c.broken("I12: %q does not match its account", name)
	}
}
