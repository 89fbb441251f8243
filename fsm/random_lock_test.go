package fsm

import (
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// name returns a lock's or a semaphore's name. There are few, so that many requests conflict.
func (g *generator) name() string { return anyOf(g, "a", "b", "ab", "p") }

func (g *generator) lockName() string { return anyOf(g, "a", "b", "ab") }

func (g *generator) spec() api.LockSpec {
	w := api.LockSpec{Name: g.lockName(), Kind: api.KindLock, Mode: anyOf(g, api.Exclusive, api.Shared)}
	if g.uses(withSemaphores, 3) {
		w = api.LockSpec{Name: "p", Kind: api.KindSemaphore, Mode: api.Counted, Limit: 3}
		w.Permits = anyOf[api.Permits](g, 1, 1, 2, 3)
		if g.oneIn(3) {
			w.Name, w.Permits, w.Limit = anyOf(g, "p", "q"), 1, 1
		}
	}
	if g.has(withSemaphores) && g.errs(30) {
		w.Kind, w.Mode = api.KindSemaphore, api.Counted
		w.Permits, w.Limit = 2, anyOf[api.Permits](g, 2, 3, 1)
	}
	if g.has(withSemaphores) && g.uses(withAnyOf|withManualHolds, 5) { // both mix the kinds in a queue
		w.Name = g.name()
	}
	return w
}

func (g *generator) wait() api.Duration {
	return anyOf(g, api.Forever, api.Forever, api.Forever, 4*api.Second, 4*api.Second, api.Second, 1, 0)
}

func (g *generator) acquire(s *sender) api.Command {
	c := api.Command{Op: api.OpAcquire, Owner: anyOf(g, "", "", "o", fmt.Sprint(s.seq)), Wait: g.wait()}
	for range anyOf(g, 1, 1, 1, 1, 2, 2, 3, 4) {
		if w := g.spec(); !hasName(c.Specs, w.Name) || g.errs(30) {
			c.Specs = append(c.Specs, w)
		}
	}
	c.MaxHold = anyOf(g, 0, 0, 0, 0, 4*api.Second, api.Second, 1)
	if g.uses(withAnyOf, 6) {
		c.Need = 1 + uint32(g.intN(len(c.Specs)))
	}
	g.nest(s, &c)
	if g.uses(withManualHolds, 3) {
		c.HoldKey = g.holdKey()
	}
	if g.uses(withJobs, 3) {
		c.Job = g.run(g.tick())
	} else if g.uses(withBehalves, 5) {
		g.onBehalf(&c)
		if c.Behalf == api.BehalfNobody && !g.errs(10) {
			c.MaxHold = anyOf(g, 4*api.Second, api.Second, 1, api.Hour)
		}
	}
	if g.uses(withMinHolds, 4) {
		c.MinHold = anyOf(g, api.Second, api.Second, 4*api.Second, 10*api.Second)
	}
	if c.MaxHold > 0 && c.MinHold > c.MaxHold && !g.errs(5) {
		c.MinHold = c.MaxHold
	}
	c.Notify = c.Behalf != api.BehalfNobody && g.uses(withRecalls, 3)
	return c
}

// join waits for a name, mostly along with a second one that keeps it in the first one's queue.
func (g *generator) join(s *sender) api.Command {
	c := api.Command{Op: api.OpAcquire, Owner: fmt.Sprint(s.seq), Wait: api.Forever}
	c.Specs = []api.LockSpec{{Name: anyOf(g, "a", "ab"), Kind: api.KindLock, Mode: api.Exclusive}}
	if !g.oneIn(4) {
		c.Specs = append(c.Specs, api.LockSpec{Name: "b", Kind: api.KindLock, Mode: api.Exclusive})
	}
	c.Detect = g.uses(withDetection, 4)
	return c
}

// nest sometimes puts an acquire within other grants, and asks for the detection of deadlocks.
func (g *generator) nest(s *sender, c *api.Command) {
	for range 2 {
		if g.uses(withDetection, 4) {
			if held := g.grant(s); held != nil {
				c.Within = append(c.Within, g.refTo(held))
			}
		}
	}
	c.Detect = g.uses(withDetection, 2)
	if g.uses(withDetection, 20) {
		c.MaxWaiters = 1 + uint32(g.intN(2))
	}
}

// grant returns one name of a grant, mostly the sender's own. It returns nil if nothing is held.
func (g *generator) grant(s *sender) *grant {
	all := g.s.grantsOf(s.session)
	if len(all) == 0 || g.oneIn(3) {
		all = slices.Collect(from(g.s.grants, new(grant)))
	}
	if len(all) == 0 {
		return nil
	}
	return anyOf(g, all...)
}

// recentGrant returns the ID of one of the sender's last grants, which might have ended, or any ID.
func (g *generator) recentGrant(s *sender) api.GrantID {
	if n := len(s.grants); n > 0 && !g.oneIn(10) {
		return anyOf(g, s.grants[max(0, n-4):]...)
	}
	return g.s.lastGrant - min(g.s.lastGrant, api.GrantID(g.intN(30)))
}

// proofOf returns what proves a grant. A carried grant has only a hash of it.
func (g *generator) proofOf(held *grant) (proof uint64) {
	if ss := g.s.session(held.session); ss != nil && ss.id != api.ReservedSession {
		proof = ss.secret.Proof()
	}
	for p := range uint64(3) {
		if held.session == api.ReservedSession && held.proof.Accepts(p) {
			proof = p
		}
	}
	if g.errs(8) {
		proof++
	}
	return proof
}

func (g *generator) refTo(held *grant) api.GrantRef {
	ref := api.GrantRef{Session: held.session, Grant: held.id, Proof: g.proofOf(held)}
	if held.session != api.ReservedSession && g.uses(withNodes, 3) {
		return ref.Narrow()
	}
	return ref
}

// onBehalf makes c a command for a sessionless client or for any sender's session.
func (g *generator) onBehalf(c *api.Command) {
	if s := anyOf(g, g.senders...); s.session != 0 && g.oneIn(2) {
		c.Behalf = api.BehalfAnother
		c.For, c.Secret = s.session, g.secretOf(s)
	} else {
		c.Behalf, c.Proof = api.BehalfNobody, anyOf[uint64](g, 1, 1, 1, 2)
	}
	if c.Op == api.OpAcquire {
		c.Nonce, c.Expires = api.Nonce{Lo: anyOf[uint64](g, 0, 1, 1, 2)}, g.expiry()
		if g.uses(withNodes, 2) {
			c.Nonce = api.Nonce{Lo: uint64(g.intN(6))}.Remembered()
		}
	}
}

// actFor makes c a command on behalf of a grant's holder, if it must be, and sometimes of anyone.
func (g *generator) actFor(held *grant, c *api.Command) {
	switch {
	case held.session == api.ReservedSession && !g.oneIn(5):
		g.onBehalf(c)
		c.Behalf, c.Proof = api.BehalfNobody, g.proofOf(held)
		c.For, c.Secret = 0, api.Secret{}
	case g.uses(withBehalves, 8):
		g.onBehalf(c)
	}
}

// expiry has some commands come too late, and some in the last moment.
func (g *generator) expiry() api.Instant {
	if !g.oneIn(8) {
		return 0
	}
	return max(1, g.s.now.Add(anyOf(g, 0, -1, api.Second)))
}

// change returns a command about a grant that exists, with or without the right to it, or about
// one that might have ended.
func (g *generator) change(s *sender, op api.Op) api.Command {
	c, held := api.Command{Op: op, Grant: g.recentGrant(s)}, g.grant(s)
	if held == nil || g.oneIn(5) {
		return c
	}
	c.Grant = held.id
	if g.uses(withConversions, 6) { // it might be the one that was converted
		c.Grant -= min(c.Grant, 1+api.GrantID(g.intN(3)))
	}
	g.actFor(held, &c)
	if c.Behalf != api.BehalfSelf {
		c.Specs = []api.LockSpec{{Name: held.name}}
		if g.errs(10) {
			c.Specs[0].Name = "b"
		}
	}
	return c
}

func (g *generator) release(s *sender) api.Command {
	if len(g.s.grantsOf(s.session)) == 0 && g.oneIn(2) {
		return g.acquire(s)
	}
	c := g.change(s, api.OpRelease)
	c.Void, c.Own = g.oneIn(6), c.Behalf == api.BehalfNobody && g.uses(withNodes, 3)
	if c.Behalf == api.BehalfSelf && g.has(withJobs) && !g.oneIn(3) {
		c.Job = &api.JobReport{End: g.endOfRun(s).End}
	}
	return c
}

func (g *generator) extend(s *sender) api.Command {
	c := g.change(s, api.OpExtend)
	c.MaxHold = anyOf(g, api.Second, 4*api.Second, 1)
	return c
}

// abandon gives up a wait or, if assignSeq chooses the target, any recent command.
func (g *generator) abandon(s *sender) api.Command {
	c := api.Command{Op: api.OpAbandon}
	if waits := g.s.waitersOf(s.session); len(waits) > 0 && g.oneIn(3) {
		c.Target = anyOf(g, waits...).seq
	}
	return c
}

// convert changes the mode of a grant.
func (g *generator) convert(s *sender) api.Command {
	held := g.grant(s)
	if held == nil || held.mode != api.Shared && !g.oneIn(3) { // upgrades are more interesting with several readers
		return api.Command{
			Op: api.OpAcquire, Owner: anyOf(g, "", "o"), Wait: g.wait(),
			Specs: []api.LockSpec{{Name: g.lockName(), Kind: api.KindLock, Mode: api.Shared}},
		}
	}
	c := api.Command{Op: api.OpAcquire, Converts: held.id, Owner: anyOf(g, "", "o"), Wait: g.wait()}
	mode, permitsToo := anyOf(g, api.Exclusive, api.Exclusive, api.Shared), g.errs(8)
	for _, row := range g.s.namesOf(held.session, held.id) {
		if g.s.lock(row.name).kind == api.KindLock || permitsToo {
			c.Specs = append(c.Specs, api.LockSpec{Name: row.name, Kind: api.KindLock, Mode: mode})
		}
	}
	if len(c.Specs) == 0 || g.errs(20) {
		c.Specs = append(c.Specs, api.LockSpec{Name: "other", Kind: api.KindLock, Mode: mode})
	}
	if g.errs(30) {
		c.MaxHold = api.Second
	}
	g.nest(s, &c)
	g.actFor(held, &c)
	return c
}

// store writes a lock's value: mostly as a holder, and sometimes as an earlier one.
func (g *generator) store(s *sender) api.Command {
	c := api.Command{Op: api.OpStore, Body: anyOf(g, "v", "w", "longer", ""), Expires: g.expiry()}
	c.Specs = []api.LockSpec{{Name: g.name()}}
	for range anyOf(g, 1, 1, 2, 0) {
		ref := api.GrantRef{Session: s.session, Grant: g.recentGrant(s), Proof: s.secret.Proof()}
		if held := g.grant(s); held != nil && g.oneIn(2) {
			ref, c.Specs[0].Name = g.refTo(held), held.name
		}
		c.Within = append(c.Within, ref)
	}
	return c
}

func (g *generator) force(s *sender) api.Command {
	c := api.Command{Op: api.OpForce, Specs: []api.LockSpec{{Name: g.name()}}, Expires: g.expiry()}
	if g.oneIn(3) {
		c.For = anyOf(g, g.senders...).session
	}
	if held := g.s.firstHold(c.Specs[0].Name); held != nil && g.oneIn(2) {
		c.Token = held.token + anyOf[api.Token](g, 0, 0, 1)
	}
	if g.uses(withNodes, 4) {
		c.LastToken = g.s.lastToken - api.Token(g.intN(3))
	}
	return c
}

func (g *generator) keep(s *sender) api.Command {
	c := api.Command{Op: api.OpKeep, Grant: g.recentGrant(s)}
	if held := g.grant(s); held != nil {
		c.Grant = held.id
	}
	return c
}

func (g *generator) recall(*sender) api.Command {
	return api.Command{Op: api.OpRecall, Specs: []api.LockSpec{{Name: g.name()}}}
}

func (g *generator) holdKey() string { return api.HashHoldKey(anyOf(g, "k", "k", "l")) }

// holdManually takes or changes a manual hold, as one of a few requests of its holder.
func (g *generator) holdManually(*sender) api.Command {
	name, key := anyOf(g, "a", "b", "ab", "p", "q"), g.holdKey()
	c := api.Command{
		Op: api.OpAcquire, Behalf: api.BehalfNobody, Owner: fmt.Sprint(g.nonce().Lo),
		Specs: []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}},
		Wait:  anyOf(g, 0, 4*api.Second, api.Forever),
		Nonce: api.Nonce{Hi: codec.MixString(1, name+key), Lo: uint64(g.intN(6))}.Remembered(),
	}
	c.Manual = &api.ManualHold{Value: keyHashMark + key + anyOf(g, "", "why"), Polls: c.Nonce.Lo == 0}
	c.Manual.TTL = anyOf(g, 0, api.KeepTTL, 3*api.Second, 3*api.Second)
	if held := g.s.valueHoldOf(name); held != nil && g.oneIn(2) {
		c.Manual.Replaces = held.token
	}
	return c
}

// writeManualHold starts, changes or ends a manual hold by writing its key.
func (g *generator) writeManualHold(*sender) api.Command {
	w := api.Write{Name: g.lockName(), Kind: api.WritePut, TTL: anyOf(g, 0, 3*api.Second, 10*api.Second)}
	w.Value = keyHashMark + g.holdKey() + anyOf(g, "", "why")
	switch held := g.s.firstHold(w.Name); {
	case held != nil && held.kind == holderValue && !g.oneIn(3):
		w = api.Write{Name: w.Name, Token: held.token, Kind: api.WriteDelete}
	case held != nil:
		w.Token = held.token
	}
	return api.Command{Op: api.OpWrite, Writes: []api.Write{w}}
}
