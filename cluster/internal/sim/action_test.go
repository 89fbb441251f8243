package sim

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// scheduleAction does something random from time to time, or releases everything when the
// simulation ends.
func (p *process) scheduleAction() {
	if !p.alive {
		return
	}
	p.sim.after(p.sim.between(30*time.Millisecond, 450*time.Millisecond), func() {
		if !p.alive {
			return
		}
		if p.active() && p.pausedUntil <= p.sim.now && !p.closing {
			p.releaseExpired()
			if p.sim.quiescing {
				p.releaseAll()
			} else {
				p.randomAction()
			}
		}
		p.scheduleAction()
	})
}

// randomAction acquires, releases or extends, and sometimes crashes or pauses. While the process
// holds nothing, its clock can do anything.
func (p *process) randomAction() {
	sim := p.sim
	switch sim.rng.IntN(30) {
	case 0: // it crashes, and another process replaces it
		p.alive = false
		sim.logf("p%d of s%d crashes", p.id, p.session)
		sim.after(sim.between(time.Millisecond, 1500*time.Millisecond), func() {
			if !sim.quiescing {
				sim.startProcess()
			}
		})
	case 1:
		if p.pickAcquire(p.believes) == nil {
			p.clock.misrun()
		}
	case 2:
		p.pausedUntil = sim.now + sim.between(100*time.Millisecond, 4*time.Second)
	case 3:
		if sim.chance(5) {
			p.close()
		}
	case 4, 5, 6, 7, 8, 9, 10, 11:
		if a := p.pickAcquire(p.believes); a != nil && !sim.calm {
			p.release(a)
		}
	case 12, 13:
		if a := p.pickAcquire(func(a *acquire) bool {
			return a.grant == 0 && !a.done && !a.abandoned && a.httpClient == nil
		}); a != nil {
			p.abandon(a)
		}
	case 14, 15, 16:
		if a := p.pickAcquire(func(a *acquire) bool { return p.believes(a) && a.until != 0 }); a != nil {
			p.send(api.Command{
				Op: api.OpExtend, Grant: a.grant, MaxHold: api.Duration(sim.between(300*time.Millisecond, 3*time.Second)),
			})
		}
	case 17:
		p.acquireForOther()
	default:
		if len(p.acquires) < 6 {
			p.acquire(p.randomAcquire())
		}
	}
}

// pickAcquire returns a random acquire for which match is true, or nil.
func (p *process) pickAcquire(match func(*acquire) bool) *acquire {
	var all []*acquire
	for _, a := range p.acquires {
		if match(a) {
			all = append(all, a)
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all[p.sim.rng.IntN(len(all))]
}

func (p *process) acquire(c api.Command) *acquire {
	var open []*acquire
	for _, a := range p.acquires {
		if !a.done || a.abandoned {
			open = append(open, a)
		}
	}
	a := &acquire{}
	a.command = p.send(c).command
	p.acquires = append(open, a)
	return a
}

// randomAcquire returns an acquire of one to three names. There are few names, so that many
// conflict.
func (p *process) randomAcquire() api.Command {
	sim := p.sim
	c := api.Command{
		Op: api.OpAcquire, Owner: pick(sim, "", "", "o"),
		Wait: api.Duration(pick(sim, api.Forever, api.Forever, 2*api.Second, 500*api.Millisecond, 0)),
	}
	if sim.calm { // it is never released, and outlasts most TTLs
		c.MaxHold = api.Duration(sim.between(3*time.Second, 7*time.Second))
	} else if sim.chance(4) {
		c.MaxHold = api.Duration(sim.between(500*time.Millisecond, 3*time.Second))
	}
	c.Detect = sim.chance(2)
	if outer := p.pickAcquire(p.believes); outer != nil && sim.chance(2) {
		c.Within = []api.GrantRef{{Session: p.session, Grant: outer.grant, Proof: p.secret.Proof()}}
	}
	first, names := sim.rng.IntN(4), pick(sim, 1, 1, 1, 2, 2, 3)
	for i := range names {
		c.Specs = append(c.Specs, sim.randomWant([]string{"a", "b", "c", "pool"}[(first+i)%4]))
	}
	return c
}

const poolLimit = 4

func (sim *simulation) randomWant(name string) api.LockSpec {
	if name == "pool" {
		return api.LockSpec{
			Name: name, Kind: api.KindSemaphore, Mode: api.Counted, Permits: pick[api.Permits](sim, 1, 1, 2, 4),
			Limit: poolLimit,
		}
	}
	return api.LockSpec{Name: name, Kind: api.KindLock, Mode: pick(sim, api.Exclusive, api.Exclusive, api.Shared)}
}

// release stops relying on the grant, and then releases it.
func (p *process) release(a *acquire) {
	a.done = true
	p.releaseGrant(a, a.grant)
}

func (p *process) releaseGrant(a *acquire, g api.GrantID) {
	c := api.Command{
		Op: api.OpRelease, Grant: g, Behalf: a.command.Behalf, For: a.command.For, Secret: a.command.Secret,
	}
	if c.Behalf != api.BehalfSelf {
		c.Specs = a.command.Specs[:1]
	}
	p.send(c)
}

// close stops relying on all grants, and then closes the session.
func (p *process) close() {
	for _, a := range p.acquires {
		a.done = true
	}
	p.closing = true
	p.send(api.Command{Op: api.OpClose})
}

// releaseAll releases all grants of the session. That includes those that other processes acquired
// for it, if the message about them was lost.
func (p *process) releaseAll() {
	for _, a := range p.acquires {
		if a.grant != 0 && !a.done && a.httpClient == nil && a.forProcess == nil {
			p.release(a)
		}
	}
	for _, g := range p.sim.checker.grantedFor[p.session] {
		if !p.knownGrants[g] {
			p.knownGrants[g] = true
			p.send(api.Command{Op: api.OpRelease, Grant: g})
		}
	}
}

func (p *process) abandon(a *acquire) {
	a.abandoned = true
	p.send(api.Command{Op: api.OpAbandon, Target: a.command.Seq})
}
