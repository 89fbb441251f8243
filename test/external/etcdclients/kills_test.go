//go:build external

package etcdclients

import (
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// killTrials kill leaders. The Go client knows all nodes, and raw requests go to a follower.
func killTrials() []trial {
	return []trial{
		{"leader killed: a holder keeps its lock, and the next one gets it afterwards", killHolder, withKills},
		{"leader killed: a lease's TTL restarts", killLease, withKills},
		{"leader killed: a watch over a follower misses nothing", killWatch, withKills},
		{"leader killed: a waiter in its lock service keeps its position, and retries elsewhere", killServing, withKills},
		{"leader killed: an observer sees the next leader of an election", killObserver, withKills},
	}
}

func (p *probe) crash() {
	p.t.Helper()
	_, leader := p.cluster.Roles(p.t)
	p.cluster.Crash(p.t, leader)
}

func killHolder(p *probe) {
	_, first := p.mutex(60)
	_, second := p.mutex(60)
	p.check(first.Lock(p.ctx))
	b := p.start("second", func() error { return second.Lock(p.ctx) })
	p.queued(2)
	p.crash()
	b.still()
	p.say("unlock", first.Unlock(p.ctx))
	b.end()
}

// A client whose keep-alives were lost in the failover must not lose its lock.
func killLease(p *probe) {
	id := p.lease(60)
	time.Sleep(10 * time.Second)
	left := func() int64 {
		r, err := p.LeaseTimeToLive(p.ctx, &pb.LeaseTimeToLiveRequest{ID: id})
		p.check(err)
		return r.TTL
	}
	before := left()
	p.crash()
	p.say("more is left than before:", left() > before)
}

func killWatch(p *probe) {
	w := p.watch(&pb.WatchCreateRequest{Key: p.k("a")})
	p.put("a")
	p.crash()
	p.remove("a")
	w.events(2)
}

func killObserver(p *probe) {
	_, first := p.election()
	_, second := p.election()
	next := p.observe(second)
	p.check(first.Campaign(p.ctx, "one"))
	next()
	b := p.start("second", func() error { return second.Campaign(p.ctx, "two") })
	p.queued(2)
	p.crash()
	p.say("resign", first.Resign(p.ctx))
	b.end()
	next()
}

// The second response shows that the queue position survived: the third lease queued later.
func killServing(p *probe) {
	p.post("/v3/lock/lock", p.lockBody(p.lease(60)))
	elsewhere := *p
	_, leader := p.cluster.Roles(p.t)
	elsewhere.address = leader.Address
	body := p.lockBody(p.lease(60))
	b := p.start("second", func() error {
		if _, err := elsewhere.request(p.ctx, "POST", "/v3/lock/lock", body); err != nil {
			return errors.New("connection lost")
		}
		return nil
	})
	p.queued(2)
	p.cluster.Crash(p.t, leader)
	b.end()
	p.keys()
	last := p.lockBody(p.lease(60))
	third := p.start("third", func() error { _ = p.sent("POST", "/v3/lock/lock", last); return nil })
	p.queued(3)
	p.revoke(p.leases[0])
	p.post("/v3/lock/lock", body)
	third.still()
	p.revoke(p.leases[1])
	third.end()
}
