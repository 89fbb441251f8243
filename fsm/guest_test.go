package fsm

import (
	"bytes"
	"testing"
)

// freeze starts, changes or ends a manual hold.
func (m *mixture) freeze(n *native) Command {
	w := Write{Name: m.h.nest(choose(m.t, "name", "a", "a", "b")), Kind: WritePut, TTL: choose(m.t, "life", 0, 3*Second)}
	w.Value = keyHashMark + HashHoldKey(choose(m.t, "hold key", "k", "k", "l")) + choose(m.t, "why", "", "reason")
	if rare(m.t, "one command", 2) {
		return m.holdManually(n, &w)
	}
	if g := m.s.keyHold(w.Name); g != nil {
		w.Token = g.token
		if rare(m.t, "free", 2) {
			w = Write{Name: w.Name, Token: g.token, Kind: WriteDelete}
		}
	} else if ValidPrefix(w.Name) { // the key replaces a sessionless prefix lock
		g := m.s.firstHold(w.Name)
		if g == nil {
			c := n.command(OpAcquire)
			c.Specs = []LockSpec{{Name: w.Name, Kind: KindPrefix, Mode: Exclusive}}
			c.Behalf, c.Wait, c.MaxHold = BehalfNobody, 4*Second, 4*Second
			return c
		}
		w.Token = g.token
	}
	c := n.command(OpWrite)
	c.Writes = []Write{w}
	return c
}

// holdManually requests what w writes, as one of a few requests of its holder.
func (m *mixture) holdManually(n *native, w *Write) Command {
	c := n.command(OpAcquire)
	c.Specs = []LockSpec{{Name: w.Name, Kind: KindLock, Mode: Exclusive}}
	if ValidPrefix(w.Name) {
		c.Specs[0].Kind = KindPrefix
	}
	c.Behalf, c.Wait, c.HoldKey = BehalfNobody, choose(m.t, "wait", 4*Second, 0), keyHashOf(w.Value)
	c.Nonce = Nonce{Hi: mixString(1, w.Name+c.HoldKey), Lo: choose[uint64](m.t, "request", 1, 2, 3, 4)}.Remembered()
	c.Manual = &ManualHold{Value: w.Value, TTL: w.TTL}
	if g := m.s.keyHold(w.Name); g != nil && rare(m.t, "change", 2) {
		c.Manual.Replaces = g.token
	}
	return c
}

// guest acquires names with a hold key.
func (m *mixture) guest(n *native) Command {
	c := n.command(OpAcquire)
	c.HoldKey, c.Owner = HashHoldKey(choose(m.t, "hold key", "k", "k", "l")), choose(m.t, "owner", "", "o", "p")
	c.Wait, c.MaxHold = choose(m.t, "wait", Forever, 4*Second, 0), choose(m.t, "max", 0, Second)
	c.MinHold = choose(m.t, "min", 0, 0, Second)
	for _, name := range choose(m.t, "names", []string{"a"}, []string{"a"}, []string{"b"}, []string{"a", "b"}) {
		c.Specs = append(c.Specs, LockSpec{Name: m.name(name), Kind: KindLock, Mode: Exclusive})
	}
	return c
}

// Nodes of the first release must agree with this build until the upgrade is finalized.
func TestHolderRuleNeedsLevelSecond(t *testing.T) {
	s, x := NewAt(LevelFirst), []LockSpec{{Name: "x", Kind: KindLock, Mode: Exclusive}}
	apply(s, Command{Op: OpOpen, Nonce: Nonce{Lo: 1}, TTL: Hour})
	c := Command{Op: OpAcquire, Session: 1, Incarnation: 1, Seq: 1, Specs: x}
	held := apply(s, c)
	c.Seq, c.Owner, c.Detect, c.Within = 2, "nested", true, []GrantRef{{Session: 1, Grant: held.Grant}}
	if r := apply(s, c); r.Status != StatusBusy {
		t.Errorf("a nested try: %v", r.Status)
	}
	c.Seq, c.HoldKey = 3, HashHoldKey("k")
	if r := apply(s, c); r.Status != StatusLevel {
		t.Errorf("a hold key: %v", r.Status)
	}
}

// A backend that failed to hash a hold key must not make the state's snapshots unreadable.
func TestWaiterWithUnhashedKeyRestores(t *testing.T) {
	s, x := NewAt(LevelSecond), []LockSpec{{Name: "x", Kind: KindLock, Mode: Exclusive}}
	apply(s, Command{Op: OpOpen, Nonce: Nonce{Lo: 1}, TTL: Hour})
	c := Command{Op: OpAcquire, Session: 1, Incarnation: 1, Seq: 1, Specs: x}
	apply(s, c)
	c.Seq, c.Owner, c.Wait, c.HoldKey = 2, "another", Forever, "k"
	if r := apply(s, c); r.Status != StatusQueued {
		t.Fatal(r.Status)
	}
	if _, err := Restore(bytes.NewReader(snapshot(t, s))); err != nil {
		t.Error(err)
	}
}
