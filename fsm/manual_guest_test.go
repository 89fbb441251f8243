package fsm

import (
	"bytes"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// freeze starts, changes or ends a manual hold.
func (m *mixture) freeze(n *native) api.Command {
	w := api.Write{
		Name: m.h.nest(choose(m.t, "name", "a", "a", "b")), Kind: api.WritePut, TTL: choose(m.t, "life", 0, 3*api.Second),
	}
	w.Value = keyHashMark + api.HashHoldKey(choose(m.t, "hold key", "k", "k", "l")) + choose(m.t, "why", "", "reason")
	if rare(m.t, "one command", 2) {
		return m.holdManually(n, &w)
	}
	if g := m.s.keyHold(w.Name); g != nil {
		w.Token = g.token
		if rare(m.t, "free", 2) {
			w = api.Write{Name: w.Name, Token: g.token, Kind: api.WriteDelete}
		}
	} else if api.ValidPrefix(w.Name) { // the key replaces a sessionless prefix lock
		g := m.s.firstHold(w.Name)
		if g == nil {
			c := n.command(api.OpAcquire)
			c.Specs = []api.LockSpec{{Name: w.Name, Kind: api.KindPrefix, Mode: api.Exclusive}}
			c.Behalf = api.BehalfNobody
			c.Wait = 4 * api.Second
			c.MaxHold = 4 * api.Second
			return c
		}
		w.Token = g.token
	}
	c := n.command(api.OpWrite)
	c.Writes = []api.Write{w}
	return c
}

// holdManually requests what w writes, as one of a few requests of its holder.
func (m *mixture) holdManually(n *native, w *api.Write) api.Command {
	c := n.command(api.OpAcquire)
	c.Specs = []api.LockSpec{{Name: w.Name, Kind: api.KindLock, Mode: api.Exclusive}}
	if api.ValidPrefix(w.Name) {
		c.Specs[0].Kind = api.KindPrefix
	}
	c.Behalf = api.BehalfNobody
	c.Wait = choose(m.t, "wait", 4*api.Second, 0)
	c.HoldKey = keyHashOf(w.Value)
	c.Nonce = api.Nonce{Hi: codec.MixString(1, w.Name+c.HoldKey), Lo: choose[uint64](m.t, "request", 1,
		2, 3, 4)}.Remembered()
	c.Manual = &api.ManualHold{Value: w.Value, TTL: w.TTL}
	if g := m.s.keyHold(w.Name); g != nil && rare(m.t, "change", 2) {
		c.Manual.Replaces = g.token
	}
	return c
}

// guest acquires names with a hold key.
func (m *mixture) guest(n *native) api.Command {
	c := n.command(api.OpAcquire)
	c.HoldKey, c.Owner = api.HashHoldKey(choose(m.t, "hold key", "k", "k", "l")), choose(m.t, "owner", "", "o", "p")
	c.Wait, c.MaxHold = choose(m.t, "wait", api.Forever, 4*api.Second, 0), choose(m.t, "max", 0, api.Second)
	c.MinHold = choose(m.t, "min", 0, 0, api.Second)
	for _, name := range choose(m.t, "names", []string{"a"}, []string{"a"}, []string{"b"}, []string{"a", "b"}) {
		c.Specs = append(c.Specs, api.LockSpec{Name: m.name(name), Kind: api.KindLock, Mode: api.Exclusive})
	}
	return c
}

// A backend that failed to hash a hold key must not make the state's snapshots unreadable.
func TestWaiterWithUnhashedKeyRestores(t *testing.T) {
	s, x := New(), []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}}
	apply(s, api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, TTL: api.Hour})
	c := api.Command{Op: api.OpAcquire, Session: 1, Seq: 1, Specs: x}
	apply(s, c)
	c.Seq = 2
	c.Owner = "another"
	c.Wait = api.Forever
	c.HoldKey = "k"
	if r := apply(s, c); r.Status != api.StatusQueued {
		t.Fatalf("got %v; want %v", r.Status, api.StatusQueued)
	}
	if _, err := Restore(bytes.NewReader(snapshot(t, s))); err != nil {
		t.Error(err)
	}
}
