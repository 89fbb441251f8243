package fsm

import (
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/fsm/quota"
)

// Clients of etcd lock by keys (package keyspace). A key that is a place holds its lock, or waits for it,
// as long as it exists. Its grants and waits belong to ReservedSession, and the key is their owner. There
// are no events: a client sees in the keyspace when it is first.

// Awaited tells whether a wait of a client of etcd has ended in the last Apply. That client watches the keyspace
// of any node, and only goes on when that node has applied the entry.
func (s *State) Awaited() bool { return s.awaited }

// runKeyspace runs a request to the keyspace.
func (s *State) runKeyspace(c *Command) Result {
	if !decodeRequest(c.Body, &s.asked) {
		return invalid(LimitKeyspace)
	}
	s.asking = s.quotas.Identify(c.Identity)
	s.space.Asking = s.asking
	answer := s.space.Do(&s.asked, int64(s.now), (*places)(s))
	s.steps += s.space.Steps()
	x := coder[string]{out: s.encoded[:0]}
	codeResponse(&x, &answer)
	s.encoded = x.out
	return Result{Status: StatusOK, Body: string(x.out)}
}

// renewLeases renews the leases of a command before others end, as renewSender does for its session. The first
// command of a leader renews all.
func (s *State) renewLeases(c *Command) {
	switch {
	case c.Op == OpTakeover:
		s.space.Resume(int64(s.now))
	case c.Op == OpKeyspace && c.Body != "" && c.Body[0] == byte(keyspace.Renew):
		if _, refusal := s.sender(c); refusal.Status == 0 {
			s.runKeyspace(c)
		}
	}
}

// places is the lock machine as the keyspace sees it: keyspace.Locks says what the methods do.
type places State

// Next: revisions and tokens share one counter.
func (p *places) Next() keyspace.Revision {
	p.lastToken++
	return p.Latest()
}

func (p *places) Latest() keyspace.Revision { return keyspace.Revision((*State)(p).LastToken()) }

func (p *places) Check(name string) (lockable bool, refusal keyspace.Code) {
	s := (*State)(p)
	if !ValidName(name) {
		return false, keyspace.OK
	}
	l := s.lock(name)
	switch {
	case l != nil && !l.isIdle() && l.kind != KindLock:
		return false, keyspace.Semaphore
	case s.guards(name):
		return false, keyspace.Guarded
	case l != nil && !s.mayQueue(l, s.asking), s.checkQuota(s.asking, quota.Waiters, 1).Status != 0, s.checkQuota(s.asking, quota.Grants, 1).Status != 0:
		return false, keyspace.Full
	default:
		return true, keyspace.OK
	}
}

func (p *places) Enter(name, key string, created keyspace.Revision, another bool) {
	s := (*State)(p)
	s.placed[0] = LockSpec{Name: name, Kind: KindLock, Mode: Exclusive}
	r := request{holder: holder{ReservedSession, holderKey, key}, identity: s.asking, turn: turnLast}
	if free, _ := s.checkWant(&r, &s.placed[0]); !free {
		r.seq = Seq(s.lastWaiter + 1)
		s.park(r, s.placed[:], Forever, 0)
	} else if another {
		s.grantAll(s.placed[:], &r, nil, 0)
	} else {
		s.grantAll(s.placed[:], &r, nil, Token(created))
	}
	if key != name {
		s.ownLock(s.lock(name)).shown = true
	}
}

func (p *places) Leave(name, key string) {
	s := (*State)(p)
	l := s.lock(name)
	if l == nil {
		return
	}
	h := holder{ReservedSession, holderKey, key}
	if g := s.ownHold(l, &h); g != nil {
		s.endGrant(g, StatusOK)
	} else if e := s.ownersWaiter(&wakeup{name: name, holder: h}, 0); e != nil {
		s.withdraw(e.waiter, StatusAbandoned)
		s.wakeQueues(e.waiter)
	}
}
