package sim

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// A block holds the tokens of a cached grant.
type block struct {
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

// renewed handles the response to a renewal, which names the session's last event.
func (p *process) renewed(sent time.Duration, r *api.Result) {
	if p.lease.Credit(sent, r) {
		p.cache.Renewed(r, p.seen)
	}
}

// beginHold starts the first hold of a new grant. It returns a cached grant that the cache's lease
// does not cover.
func (p *process) beginHold(a *acquire, r *api.Result) {
	if a.command.Cache > 0 && r.BlockSize() > 0 && !a.done {
		if p.recalled[a.grant] || !p.cache.Admit(&p.lease, r.At, p.clock.read()) {
			p.release(a)
			return
		}
		a.block = &block{token: r.Token, last: r.Token + api.Token(r.BlockSize()) - 1, inUse: true}
	}
	if p.believes(a) {
		p.sim.useToken(a.command.Specs[0], r.Token)
	}
}

// uncache removes a grant from the cache, because it has ended or is an ordinary one now.
func (p *process) uncache(a *acquire) {
	if a.block != nil {
		a.block = nil
		p.cache.Remove(a.grant)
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

// receiveRecall returns or keeps a cached grant.
func (p *process) receiveRecall(r *api.Result) {
	p.recalled[r.Grant] = true
	switch a := p.pickAcquire(func(a *acquire) bool { return a.grant == r.Grant && a.block != nil }); {
	case a == nil:
	case a.block.inUse:
		a.block.keeping = true
		p.cache.Recalled(a.grant, r.At)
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
