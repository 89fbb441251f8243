package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/quota"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// etcd clients lock by creating keys (package keyspace). Such a key holds or waits for its lock for
// as long as it exists. Its grants and waits belong to ReservedSession, with the key as their
// owner. There are no events: a client watches the keyspace to see when it is first.

// Awaited reports whether the last Apply ended an etcd client's wait. That client might be watching
// any node, and continues only once that node has applied the entry.
func (s *State) Awaited() bool { return s.awaited }

// runKeyspace runs a keyspace request.
func (s *State) runKeyspace(c *api.Command) api.Result {
	if !decodeRequest(c.Body, &s.keyspaceRequest) {
		return api.Result{Status: api.StatusInvalid, Limit: api.LimitKeyspace}
	}
	s.chargedTo = s.quotas.Identify(c.Identity)
	s.space.Asking = s.chargedTo
	response := s.space.Do(&s.keyspaceRequest, int64(s.now), (*keyspaceLocks)(s))
	s.steps += s.space.Steps()
	x := codec.Coder[string]{Out: s.encoded[:0]}
	codeResponse(&x, &response)
	s.encoded = x.Out
	return api.KeyspaceResult(string(x.Out))
}

// renewLeases renews a command's leases before expiry runs, as renewSender does for its session. A
// new leader's first command renews all leases.
func (s *State) renewLeases(c *api.Command) {
	switch {
	case c.Op == api.OpTakeover:
		s.space.Resume(int64(s.now))
	case c.Op == api.OpKeyspace && c.Body != "" && c.Body[0] == byte(keyspace.Renew):
		if _, refusal := s.sender(c); refusal == 0 {
			s.runKeyspace(c)
		}
	}
}

// keyspaceLocks implements keyspace.Locks.
type keyspaceLocks State

// Next draws from the token counter, which revisions share.
func (p *keyspaceLocks) Next() keyspace.Revision { return keyspace.Revision((*State)(p).nextToken()) }

func (p *keyspaceLocks) Latest() keyspace.Revision { return keyspace.Revision((*State)(p).LastToken()) }

func (p *keyspaceLocks) Check(name string) (lockable bool, refusal keyspace.Code) {
	s := (*State)(p)
	if !api.ValidName(name) {
		return false, keyspace.OK
	}
	l := s.lock(name)
	switch {
	case l != nil && !l.isIdle() && l.kind == api.KindSemaphore:
		return false, keyspace.Semaphore
	case l != nil && s.checkQueue(l, s.chargedTo).Status != 0,
		s.checkQuota(s.chargedTo, quota.Waiters, 1).Status != 0,
		s.checkQuota(s.chargedTo, quota.Grants, 1).Status != 0:
		return false, keyspace.Full
	default:
		return true, keyspace.OK
	}
}

func (p *keyspaceLocks) Enter(name, key string, created keyspace.Revision, another bool) {
	s := (*State)(p)
	s.keyspaceSpec[0] = api.LockSpec{Name: name, Kind: api.KindLock, Mode: api.Exclusive}
	r := request{holder: holder{api.ReservedSession, holderKey, key}, identity: s.chargedTo, turn: turnLast}
	if free, _ := s.checkSpec(&r, &s.keyspaceSpec[0]); !free {
		r.seq = api.Seq(s.lastWaiter + 1)
		s.park(r, s.keyspaceSpec[:], api.Forever, 0)
	} else if another {
		s.grantAll(s.keyspaceSpec[:], &r, 0)
	} else {
		s.grantAll(s.keyspaceSpec[:], &r, api.Token(created))
	}
	if key != name {
		s.ownLock(s.lock(name)).shown = true
	}
}

func (p *keyspaceLocks) Leave(name, key string) {
	s := (*State)(p)
	l := s.lock(name)
	if l == nil {
		return
	}
	h := holder{api.ReservedSession, holderKey, key}
	if g := s.ownHold(l, &h); g != nil {
		s.endGrant(g, api.StatusOK)
	} else if e := s.ownersWaiter(&wakeup{name: name, holder: h}, 0); e != nil {
		s.withdraw(e.waiter, api.StatusAbandoned)
		s.wakeQueues(e.waiter)
	}
}

func (p *keyspaceLocks) ShowHeld(name string) {
	s := (*State)(p)
	if l := s.lock(name); l != nil && l.kind == api.KindLock && !l.named && s.space.Pair(name) == nil {
		s.ownLock(l).named = true
		s.space.AddPlaceholder(l.name, "", p.Next()) // name might alias the entry
	}
}

// Keyspace returns the keyspace, which the caller must not modify.
func (s *State) Keyspace() *keyspace.State { return s.space }
