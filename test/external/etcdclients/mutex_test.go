//go:build external

package etcdclients

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/client/v3/namespace"
)

func mutexTrials() []trial {
	return []trial{
		{"mutex: key, and lock and unlock twice", mutexKey, inOrder},
		{"mutex: two wait, and get it in turn", mutexQueue, inOrder},
		{"mutex: try while it is held, and afterwards", mutexTry, inOrder},
		{"mutex: a waiting one gives up", mutexCancel, inOrder},
		{"mutex: a waiting one's session ends", mutexWaiterEnds, inOrder},
		{"mutex: a holder's lease is revoked", mutexHolderEnds, inOrder},
		{"mutex: a holder's session is closed", mutexClose, inOrder},
		{"mutex: two of one session and name", mutexSameSession, inOrder},
		{"mutex: lock with a lease that is gone", mutexDeadLease, inOrder},
		{"mutex: transactions for the owner, before and after unlock", mutexOwner, inOrder},
		{"mutex: fencing tokens are revisions that grow", mutexTokens, inOrder},
		{"mutex: one name beneath another", mutexBeneath, inOrder},
		{"mutex: a client with a namespace and one without", mutexNamespace, inOrder},
		{"mutex: a name that another client took as a key, as npm's and Python's do", mutexBesideKey, inOrder},
		{"mutex: a holder dies, the next has it after the TTL", mutexDies, together},
		{"mutex: a session notices that its lease is gone", mutexDone, together},
	}
}

// mutex returns a mutex for the trial, with its own session.
func (p *probe) mutex(seconds int) (*concurrency.Session, *concurrency.Mutex) {
	p.t.Helper()
	s := p.session(seconds)
	return s, concurrency.NewMutex(s, p.prefix+"m")
}

func mutexKey(p *probe) {
	_, m := p.mutex(60)
	p.say("lock", m.Lock(p.ctx), m.Key())
	p.say("lock", m.Lock(p.ctx), m.Key())
	for range 2 {
		p.say("unlock", m.Unlock(p.ctx))
		p.keys()
	}
}

func mutexQueue(p *probe) {
	_, first := p.mutex(60)
	_, second := p.mutex(60)
	_, third := p.mutex(60)
	p.check(first.Lock(p.ctx))
	b := p.start("second", func() error { return second.Lock(p.ctx) })
	p.queued(2)
	c := p.start("third", func() error { return third.Lock(p.ctx) })
	p.queued(3)
	b.still()
	p.check(first.Unlock(p.ctx))
	b.end()
	c.still()
	p.check(second.Unlock(p.ctx))
	c.end()
}

func mutexTry(p *probe) {
	_, first := p.mutex(60)
	_, second := p.mutex(60)
	p.check(first.Lock(p.ctx))
	p.say("try", second.TryLock(p.ctx))
	p.say("unlock", second.Unlock(p.ctx))
	p.keys()
	p.check(first.Unlock(p.ctx))
	p.say("try", second.TryLock(p.ctx))
}

func mutexCancel(p *probe) {
	_, first := p.mutex(60)
	_, second := p.mutex(60)
	p.check(first.Lock(p.ctx))
	ctx, cancel := context.WithCancel(p.ctx)
	b := p.start("second", func() error { return second.Lock(ctx) })
	p.watched()
	cancel()
	b.end()
	p.keys()
}

// Its lock call does not notice until it reaches the front of the queue.
func mutexWaiterEnds(p *probe) {
	_, first := p.mutex(60)
	s, second := p.mutex(60)
	p.check(first.Lock(p.ctx))
	b := p.start("second", func() error { return second.Lock(p.ctx) })
	p.queued(2)
	p.revoke(s.Lease())
	p.keys()
	p.check(first.Unlock(p.ctx))
	b.end()
	p.keys()
}

func mutexHolderEnds(p *probe) {
	s, first := p.mutex(60)
	_, second := p.mutex(60)
	p.check(first.Lock(p.ctx))
	b := p.start("second", func() error { return second.Lock(p.ctx) })
	p.queued(2)
	p.revoke(s.Lease())
	b.end()
	p.say("unlock by the first", first.Unlock(p.ctx))
	p.keys()
}

func mutexClose(p *probe) {
	s, first := p.mutex(60)
	_, second := p.mutex(60)
	p.check(first.Lock(p.ctx))
	p.say("close", s.Close())
	p.say("lock", second.Lock(p.ctx))
	p.say("close again", s.Close())
}

// Both share one key, which the first unlock removes.
func mutexSameSession(p *probe) {
	s, first := p.mutex(60)
	second := concurrency.NewMutex(s, p.prefix+"m")
	p.check(first.Lock(p.ctx))
	p.say("second lock", second.Lock(p.ctx))
	p.keys()
	p.say("first unlock", first.Unlock(p.ctx))
	p.keys()
	p.say("second unlock", second.Unlock(p.ctx))
}

func mutexDeadLease(p *probe) {
	s, m := p.mutex(60)
	p.revoke(s.Lease())
	p.say("lock", m.Lock(p.ctx))
	p.say("try", m.TryLock(p.ctx))
}

func mutexOwner(p *probe) {
	_, m := p.mutex(60)
	p.check(m.Lock(p.ctx))
	owner := m.IsOwner()
	for range 2 {
		r, err := p.client.Txn(p.ctx).If(owner).Then(clientv3.OpGet(m.Key())).Commit()
		p.check(err)
		p.say("owner:", r.Succeeded)
		p.check(m.Unlock(p.ctx))
		p.check(m.Lock(p.ctx)) // with a new revision
	}
}

func mutexTokens(p *probe) {
	_, first := p.mutex(60)
	_, second := p.mutex(60)
	for _, m := range []*concurrency.Mutex{first, second, first} {
		p.check(m.Lock(p.ctx))
		p.say(revision(m.Header().Revision))
		p.check(m.Unlock(p.ctx))
	}
}

// The keys of lock m/n are under m/, like the keys of lock m.
func mutexBeneath(p *probe) {
	inner := concurrency.NewMutex(p.session(60), p.prefix+"m/n")
	_, outer := p.mutex(60)
	p.check(inner.Lock(p.ctx))
	p.say("try", outer.TryLock(p.ctx))
}

func mutexNamespace(p *probe) {
	_, first := p.mutex(60)
	p.check(first.Lock(p.ctx))
	within := connect(p.t, p.address)
	defer within.Close()
	within.KV = namespace.NewKV(within.KV, p.prefix)
	within.Watcher = namespace.NewWatcher(within.Watcher, p.prefix)
	within.Lease = namespace.NewLease(within.Lease, p.prefix)
	s, err := concurrency.NewSession(within, concurrency.WithTTL(60))
	p.check(err)
	defer s.Close()
	p.say("try", concurrency.NewMutex(s, "m").TryLock(p.ctx))
	p.say("try another", concurrency.NewMutex(s, "n").TryLock(p.ctx))
}

func mutexBesideKey(p *probe) {
	_, m := p.mutex(60)
	taken, err := p.Txn(p.ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{created(p.k("m"), pb.Compare_EQUAL, 0)}, Success: ops(opPut(p.k("m"), p.lease(60))),
	})
	p.say(taken, err)
	p.say("try", m.TryLock(p.ctx))
}

func mutexDies(p *probe) {
	began := time.Now()
	s, first := p.mutex(2)
	_, second := p.mutex(60)
	p.check(first.Lock(p.ctx))
	s.Orphan() // stop renewing it
	p.say("lock", second.Lock(p.ctx), "early:", time.Since(began) < 2*time.Second)
}

func mutexDone(p *probe) {
	s, m := p.mutex(3)
	p.check(m.Lock(p.ctx))
	p.revoke(s.Lease())
	select {
	case <-s.Done():
		p.say("session ended")
	case <-p.ctx.Done():
		p.say("not noticed")
	}
}
