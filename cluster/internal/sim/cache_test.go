package sim

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// A cache is what a process knows about recalls: see docs/reference/cached-locks.md.
type cache struct {
	caches    bool
	deafUntil time.Duration               // in simulated time; until then all of its events are lost
	complete  api.Instant                 // it has received every event up to this time
	recalls   map[api.GrantID]api.Instant // the deadlines; a recall can overtake its grant
}

// A block holds the tokens of a cached grant.
type block struct {
	granted     api.Instant
	token, last api.Token // of the latest hold, and the last one
	inUse       bool
	keeping     bool // an OpKeep was sent, so this hold is the last
}

// A fence holds the highest tokens that were used for a name.
type fence struct{ writer, any api.Token }

func (p *process) cachingAction() {
	switch sim := p.sim; {
	case sim.chance(20):
		p.deafUntil = sim.now + sim.between(time.Second, 9*time.Second)
	case sim.chance(3) && len(p.acquires) < 6:
		p.acquire(p.cachedAcquire())
	default:
		p.useCache()
	}
}

// cachedAcquire returns an acquire of one lock. Its owner is unique, so that nothing re-enters it.
func (p *process) cachedAcquire() api.Command {
	c := p.randomAcquire()
	c.Specs = []api.LockSpec{p.sim.randomWant(pick(p.sim, "a", "b", "c", "d", "d", "d"))}
	c.Owner = fmt.Sprint("c", p.next)
	c.MaxHold = 0
	c.Cache = api.BlockMin
	return c
}

// cacheEnds returns the earliest time at which a recall can end a cached grant.
func (p *process) cacheEnds(a *acquire) api.Instant {
	if deadline, recalled := p.recalls[a.grant]; recalled {
		return deadline
	}
	return max(p.complete, a.block.granted).Add(api.RecallTimeout)
}

// renewed handles the response to a renewal, which names the session's last event.
func (p *process) renewed(sent time.Duration, r *api.Result) {
	p.credit(sent, r.At, p.ttl)
	if r.LastEvent() <= p.seen {
		p.complete = max(p.complete, r.At)
	}
}

// beginHold starts the first hold of a new grant.
func (p *process) beginHold(a *acquire, r *api.Result) {
	if a.command.Cache > 0 && r.BlockSize() > 0 {
		a.block = &block{granted: r.At, token: r.Token, last: r.Token + api.Token(r.BlockSize()) - 1, inUse: true}
	}
	if p.believes(a) {
		p.sim.useToken(a.command.Specs[0], r.Token)
		p.respond(a)
	}
}

// useCache starts or ends a local hold.
func (p *process) useCache() {
	a := p.pickAcquire(func(a *acquire) bool { return a.block != nil && p.believes(a) })
	switch {
	case a == nil:
	case !a.block.inUse:
		a.block.token, a.block.inUse = a.block.token+1, true
		p.sim.useToken(a.command.Specs[0], a.block.token)
		p.sim.checkLocalLeases()
	case a.block.keeping || a.block.token == a.block.last:
		p.release(a)
	default:
		a.block.inUse = false
	}
}

func (p *process) receiveRecall(r *api.Result) {
	p.recalls[r.Grant] = r.Until
	if a := p.pickAcquire(func(a *acquire) bool { return a.grant == r.Grant && p.believes(a) }); a != nil {
		p.respond(a)
	}
}

// respond returns or keeps a cached grant if it was recalled.
func (p *process) respond(a *acquire) {
	switch _, recalled := p.recalls[a.grant]; {
	case !recalled || a.block == nil:
	case a.block.inUse:
		a.block.keeping = true
		p.send(api.Command{Op: api.OpKeep, Grant: a.grant, Token: a.block.token})
	default:
		p.release(a)
	}
}

// useToken fails if a hold begins with a lower token than an earlier one that it conflicts with. A
// re-entry has the same token.
func (sim *simulation) useToken(want api.LockSpec, token api.Token) {
	f := sim.fences[want.Name]
	if token < f.writer || want.Mode == api.Exclusive && token < f.any {
		sim.fail("%+v is held with token %d after %+v", want, token, f)
	}
	f.any = max(f.any, token)
	if want.Mode == api.Exclusive {
		f.writer = token
	}
	sim.fences[want.Name] = f
}
