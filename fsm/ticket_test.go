package fsm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// Before finalization, each command fails alone, and the grant stays.
func TestTicketsNeedTheirLevel(t *testing.T) {
	s := NewAt(api.LevelFirst)
	play(t, s, "open a")
	play(t, s, "s1#1 acquire x")
	for _, line := range []string{
		"s1#2 detach g1 name=x holdkey=k max=1m", "s1#3 acquire x resume holdkey=k", "s1#4 release g1 frees",
	} {
		refusal := play(t, s, line)
		assert.Equal(t, api.StatusLevel, refusal.Status, line)
		assert.Equal(t, api.LevelTickets, refusal.RequiredLevel(), line)
	}
	apply(s, api.Command{Op: api.OpLevel, Nonce: api.Nonce{Lo: 1}, Level: api.LevelTickets})
	assert.Equal(t, api.StatusOK, play(t, s, "s1#5 detach g1 name=x holdkey=k max=1m").Status)
}

// What level 2 can do stays valid there, and all else names the level that it needs.
func TestStagesNeedTheirLevel(t *testing.T) {
	s := NewAt(api.LevelTickets)
	play(t, s, "open a")
	play(t, s, "s1#1 acquire x")
	for _, line := range []string{
		"s1#2 detach g1 name=x holdkey=k max=1m stage=1", "s1#3 acquire x resume holdkey=k max=1m",
		"s1#4 finish x holdkey=k", "s1#5 acquire x resume holdkey=k for=none max=1m",
		"s1#6 detach g1 name=x holdkey=k max=1m for=none", "s1#7 release g1 name=x parks for=none",
	} {
		refusal := play(t, s, line)
		assert.Equal(t, api.LevelParks, refusal.RequiredLevel(), line)
	}
}

// Finalization converts nothing. A host becomes a ticket at its next resume or handoff.
func TestHostsOutlastFinalization(t *testing.T) {
	type step struct {
		line    string
		status  api.Status
		holders int
	}
	for name, steps := range map[string][]step{
		"success":   {{"s2#2 release g3 frees", api.StatusOK, 0}},
		"duplicate": {{"s1#3 acquire x resume holdkey=k", api.StatusBusy, 2}},
		"discard":   {{"s1#3 finish x holdkey=k", api.StatusOK, 1}, {"s2#2 release g3", api.StatusOK, 0}},
		"late":      {{"s2#2 close", api.StatusOK, 1}, {"s1#3 finish x holdkey=k", api.StatusOK, 0}},
		"new ticket": {
			{"s2#2 detach g3 name=x holdkey=n max=1m", api.StatusOK, 1}, {"s1#3 finish x holdkey=k", api.StatusNotHeld, 1},
		},
		"redelivery": {
			{"s2#2 release g3", api.StatusOK, 1}, {"s2#3 acquire x resume holdkey=k", api.StatusOK, 1},
			{"s2#4 release g4", api.StatusOK, 1}, {"s2#5 acquire x resume holdkey=k", api.StatusOK, 1},
			{"s2#6 release g6 frees", api.StatusOK, 0},
		},
		"handoff": {
			{"s2#2 detach g3 name=x holdkey=k stage=1 max=1m", api.StatusOK, 1},
			{"s1#3 acquire x resume holdkey=k", api.StatusOK, 1},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := NewAt(api.LevelTickets)
			for _, line := range []string{
				"open a", "open b", "s1#1 acquire x", "s1#2 detach g1 name=x holdkey=k max=1m",
				"s2#1 acquire x resume holdkey=k",
			} {
				require.Equal(t, api.StatusOK, play(t, s, line).Status, line)
			}
			apply(s, api.Command{Op: api.OpLevel, Nonce: api.Nonce{Lo: 1}, Level: api.LevelParks})
			for _, step := range steps {
				assert.Equal(t, step.status, play(t, s, step.line).Status, step.line)
				assert.Len(t, s.View().Lock("x").Holders, step.holders, step.line)
				require.NoError(t, s.Check())
			}
		})
	}
}

//fault:handoff-goes-back-a-stage
func TestHandOffGoesForward(t *testing.T) {
	s := New()
	play(t, s, "open a", "s1#1 acquire x", "s1#2 detach g1 name=x holdkey=k stage=2 max=1m",
		"s1#3 acquire x resume holdkey=k stage=2")
	assert.Equal(t, api.StatusInvalid, play(t, s, "s1#4 detach g3 name=x holdkey=k stage=1 max=1m").Status)
	assert.Equal(t, api.StatusInvalid, play(t, s, "s1#5 detach g3 name=x holdkey=k stage=2 max=1m").Status)
}

// A resume adds no grant, unless it moves the locks to another identity.
func TestResumeAtTheQuota(t *testing.T) {
	s := New()
	play(t, s, "open a identity=a", "open b identity=b", "s1#1 acquire x", "s1#2 detach g1 name=x holdkey=k max=1m")
	s.quotas.Add(nil, quota.Grants, quota.GrantsMax)
	assert.Equal(t, api.StatusLimit, play(t, s, "s1#3 acquire y").Status)
	assert.Equal(t, api.StatusLimit, play(t, s, "s2#1 acquire x resume holdkey=k").Status)
	assert.Equal(t, api.StatusNotHeld, play(t, s, "s2#2 acquire x resume holdkey=ended").Status)
	assert.Equal(t, api.StatusOK, play(t, s, "s1#4 acquire x resume holdkey=k").Status)
}

// Tickets meet each feature that looks at holders.
func TestTicketHistories(t *testing.T) {
	t.Parallel()
	focuses := []feature{
		withSemaphores | withAnyOf | withRecalls, withCrowds | withDetection, withEtcdClients | withEtcdKeys,
		withBehalves | withRecoveries, withConversions | withForces, withManualHolds | withDisconnects,
	}
	for seed := range historyCount() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h := newHistory(t, seeded(seed), New, withStages|focuses[seed%len(focuses)], allFeatures)
			h.checks = append(h.checks, h.availabilityCheck(), func(*Entry, []api.Outcome) { backupOf(t, h.s) })
			h.run(120)
			h.drain()
		})
	}
}

// ticket returns the hash of one of a few keys, so that old and wrong ones are presented too.
func (g *generator) ticket() string { return api.HashHoldKey(fmt.Sprint("ticket ", g.intN(3))) }

// detach detaches a grant that exists, or first acquires one that can be detached.
func (g *generator) detach(s *sender) api.Command {
	own := g.s.grantsOf(s.session)
	if len(own) == 0 {
		return api.Command{Op: api.OpAcquire, Specs: exclusiveSpec(g.lockName()), Wait: g.wait()}
	}
	held := anyOf(g, own...)
	c := api.Command{Op: api.OpDetach, Grant: held.id, Specs: []api.LockSpec{{Name: held.name}}, HoldKey: g.ticket()}
	c.MaxHold = anyOf(g, 20*api.Second, 4*api.Second, api.Second, 1)
	if g.errs(10) {
		c.Grant, c.Specs[0].Name = g.recentGrant(s), g.name()
	}
	return c
}

// resume mostly presents the ticket of a detached hold.
func (g *generator) resume(s *sender) api.Command {
	c := api.Command{Op: api.OpAcquire, Resume: true, Specs: exclusiveSpec(g.lockName()), HoldKey: g.ticket()}
	c.Owner = anyOf(g, "", "o", fmt.Sprint(s.seq))
	for _, held := range g.s.grantsOf(api.ReservedSession) {
		if held.isDetached() && !g.oneIn(4) {
			c.Specs[0].Name, c.HoldKey = held.name, held.ticketHash()
		} else if held.ticket != "" && !g.oneIn(4) {
			c.Specs[0].Name, c.HoldKey = held.name, held.ticket
		}
	}
	c.Notify = g.uses(withRecalls, 3)
	return c
}

// handOff detaches a grant of any kind. A resumed one mostly keeps its key.
func (g *generator) handOff(s *sender) api.Command {
	c := api.Command{Op: api.OpDetach, HoldKey: api.HashHoldKey(fmt.Sprint("ticket ", g.intN(8))), Stage: 1}
	own := g.s.grantsOf(s.session)
	if g.uses(withBehalves, 3) {
		own, c.Behalf = g.s.grantsOf(api.ReservedSession), api.BehalfNobody
	}
	if len(own) == 0 {
		return g.acquire(s)
	}
	held := anyOf(g, own...)
	c.Grant, c.MaxHold = held.id, anyOf(g, 20*api.Second, 20*api.Second, 4*api.Second, api.Second, 1)
	for _, row := range g.s.namesOf(held.session, held.id) {
		c.Specs = append(c.Specs, api.LockSpec{Name: row.name})
	}
	if t := g.s.ticket(held.ticket); t != nil && !g.oneIn(4) {
		c.HoldKey, c.Stage = t.hash, t.stage+api.Stage(g.intN(3))
	}
	return c
}

// present mostly returns a valid ticket, and sometimes one of an earlier stage.
func (g *generator) present() api.Command {
	c := api.Command{Specs: exclusiveSpec(g.lockName()), HoldKey: g.ticket(), Stage: 1}
	var all []*ticket
	for t := range g.s.tickets.Ascend {
		all = append(all, t)
	}
	if len(all) > 0 && !g.oneIn(6) {
		t := anyOf(g, all...)
		c.Specs, c.HoldKey, c.Stage = nil, t.hash, max(1, t.stage+anyOf(g, api.Stage(1), 1, 2, 0))-1
		for _, row := range g.s.namesOf(t.Session, t.Grant) {
			c.Specs = append(c.Specs, g.s.specOf(row))
		}
	}
	return c
}

func (g *generator) resumeStage(s *sender) api.Command {
	c := g.present()
	c.Op, c.Resume, c.Owner = api.OpAcquire, true, anyOf(g, "", "o", fmt.Sprint(s.seq), fmt.Sprint(s.seq))
	c.MaxHold = anyOf(g, 0, 0, api.Second, 20*api.Second)
	if g.uses(withBehalves, 3) {
		c.Behalf, c.MaxHold, c.Nonce = api.BehalfNobody, 4*api.Second, g.nonce().Transient()
	} else {
		c.Notify = g.uses(withRecalls, 3)
	}
	return c
}

// releaseOnBehalf ends a worker's grant that has no session.
func (g *generator) releaseOnBehalf(s *sender) api.Command {
	all := g.s.grantsOf(api.ReservedSession)
	if len(all) == 0 {
		return g.release(s)
	}
	held := anyOf(g, all...)
	return api.Command{
		Op: api.OpRelease, Behalf: api.BehalfNobody, Grant: held.id, Specs: []api.LockSpec{{Name: held.name}},
		Parks: g.oneIn(2),
	}
}

func (g *generator) finish(*sender) api.Command {
	c := g.present()
	c.Op = api.OpFinish
	for i, spec := range c.Specs {
		c.Specs[i] = api.LockSpec{Name: spec.Name}
	}
	return c
}

func (g *generator) free(s *sender) api.Command {
	c := api.Command{Op: api.OpRelease, Frees: true, Grant: g.recentGrant(s)}
	if own := g.s.grantsOf(s.session); len(own) > 0 {
		c.Grant = anyOf(g, own...).id
	}
	return c
}

func exclusiveSpec(name string) []api.LockSpec {
	return []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}}
}
