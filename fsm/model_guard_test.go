package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// A modelKey is the key of a guarded name, as the last confirmation described it.
type modelKey struct {
	turn  api.WaiterID // 0 if the name is not guarded
	since api.Instant
	until api.Instant
}

func (m *model) guards(name string) bool {
	for _, prefix := range m.guarded {
		if strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}

func (m *model) guardsWant(w *api.LockSpec) bool { return m.guards(w.Name) && w.Kind != api.KindPrefix }

// refusedPlace is the number of the first guarded name that is not asked for in the only way that a
// guarded name can be; 0 if there is none.
func (m *model) refusedPlace(wants []api.LockSpec, self bool) uint32 {
	for i, w := range wants {
		if m.guardsWant(&w) && (!self || len(wants) > 1 || w.Kind != api.KindLock || w.Mode != api.Exclusive) {
			return uint32(i + 1)
		}
	}
	return 0
}

// awaitsKey reports whether one of the names is guarded, and not held by the owner already.
func (m *model) awaitsKey(w *modelWaiter) bool {
	return slices.ContainsFunc(w.wants, func(want api.LockSpec) bool {
		return m.guardsWant(&want) && len(m.hold(want.Name, w.session, w.owner)) == 0
	})
}

// setEnd sets the grant's deadline: its own, or its key's if that is earlier.
func (g *modelGrant) setEnd() {
	g.until = g.own
	if g.guard.turn != 0 && (g.own == 0 || g.guard.until < g.own) {
		g.until = g.guard.until
	}
}

// setGuarded replaces the prefixes of guarded names.
func (m *model) setGuarded(c *api.Command) {
	skipped := m.skippedWants()
	m.guarded = nil
	for _, w := range c.Specs {
		m.guarded = append(m.guarded, w.Name)
	}
	for _, g := range m.grants {
		if g.guard.turn != 0 && !m.guards(g.names[0].Name) {
			g.guard = modelKey{}
			g.setEnd()
		}
	}
	all := slices.SortedFunc(slices.Values(m.waiters), func(a, b *modelWaiter) int {
		return cmp.Or(cmp.Compare(a.sender, b.sender), cmp.Compare(a.seq, b.seq))
	})
	m.rejoin(all, skipped)
	refused := func(w *modelWaiter) bool {
		return m.refusedPlace(w.wants, w.session == w.sender && w.minHold == 0 && w.converts == 0) > 0
	}
	for _, w := range all {
		if !refused(w) {
			m.wakeQueues(w.wants)
		}
	}
	for _, w := range all {
		if refused(w) {
			m.refuse(w, api.StatusGuarded)
		}
	}
}

func (m *model) refuse(w *modelWaiter, why api.Status) {
	m.withdraw(w)
	m.wakeQueues(w.wants)
	m.endWait(w, api.Result{Status: why})
}

// confirm handles a mirror's report about a turn's key.
func (m *model) confirm(c *api.Command) api.Status {
	name, until := c.Specs[0].Name, c.Since+api.Instant(c.MaxHold)
	if c.Since > m.now {
		return api.StatusInvalid
	}
	if is := m.declaration(name); is == nil || !m.guardsWant(is) {
		return api.StatusNotHeld
	}
	for _, w := range m.queue(name) {
		if w.turn == c.Turn {
			return m.confirmWaiter(w, c, until)
		}
	}
	held := slices.DeleteFunc(m.holders(name), func(g *modelGrant) bool { return g.guard.turn != c.Turn })
	switch {
	case len(held) == 0:
		return api.StatusNotHeld
	case c.Since < held[0].guard.since || c.MaxHold > 0 && until <= m.now:
		return api.StatusTimeout
	}
	for _, g := range held {
		if c.MaxHold == 0 {
			m.addEvent(m.sessions[g.session], api.OutcomeLoss, 0, api.Result{
				Status: api.StatusForced, Grant: g.id, Token: g.names[0].token,
			})
			g.names[0].left = g.guard.until
			m.undoGrant(g)
		} else if until > g.guard.until {
			g.guard.since, g.guard.until = c.Since, until
			g.setEnd()
		}
	}
	return api.StatusOK
}

// mightBeFree reports whether a waiter would have got a guarded name if the mirror had said
// anything.
func (m *model) mightBeFree(w *modelWaiter) bool {
	name := w.wants[0].Name
	return m.guardsWant(&w.wants[0]) && !w.denied && len(m.holders(name)) == 0 && m.firstInLine(name) == w
}

func (m *model) confirmWaiter(w *modelWaiter, c *api.Command, until api.Instant) api.Status {
	name := c.Specs[0].Name
	switch {
	case c.Since <= w.since || c.MaxHold > 0 && until <= m.now:
		return api.StatusTimeout
	case c.MaxHold == 0:
		if w.try {
			m.refuse(w, api.StatusBusy)
		}
		w.denied = true
		return api.StatusOK
	case len(m.holders(name)) > 0 || m.firstInLine(name) != w:
		return api.StatusBusy
	}
	m.withdraw(w)
	w.guard = modelKey{turn: w.turn, since: c.Since, until: until}
	m.endWait(w, m.grantAll(w))
	return api.StatusOK
}
