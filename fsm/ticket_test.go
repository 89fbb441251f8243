package fsm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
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
		}
	}
	c.Notify = g.uses(withRecalls, 3)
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
