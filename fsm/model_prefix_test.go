package fsm

import (
	"maps"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// modelPrefixes are the prefixes that the tests lock, outermost first.
var modelPrefixes = []string{"a/", "a/b/", "y/"}

// proven returns the enclosing grants whose proofs are right.
func (m *model) proven(refs []api.GrantRef) (all []api.GrantID) {
	for _, ref := range refs {
		if ss := m.sessions[ref.Session]; ss != nil && ss.secret.Proof() == ref.Proof {
			all = append(all, ref.Grant)
		}
	}
	return all
}

func below(name, prefix string) bool { return name != prefix && strings.HasPrefix(name, prefix) }

// isInLine reports whether a waiter blocks later requests for a name.
func (m *model) isInLine(w *modelWaiter, name string) bool {
	return w.gates[name] == "" && !m.canReenter(w.session, w.owner, w.want(name)) &&
		!m.isSkipped(w, w.want(name))
}

func (m *model) firstInLine(name string) *modelWaiter {
	for _, w := range m.queue(name) {
		if m.isInLine(w, name) {
			return w
		}
	}
	return nil
}

func (m *model) isPrefix(name string) bool {
	is := m.declaration(name)
	return is != nil && is.Kind == api.KindPrefix
}

// isClosed reports whether a prefix is held, or an earlier waiter wants it or is at its gate.
func (m *model) isClosed(prefix string, turn api.WaiterID) bool {
	return m.isPrefix(prefix) && len(m.holders(prefix)) > 0 || slices.ContainsFunc(m.waiters, func(o *modelWaiter) bool {
		return o.turn < turn && slices.ContainsFunc(o.wants, func(want api.LockSpec) bool {
			return o.gates[want.Name] == prefix || want.Name == prefix && want.Kind == api.KindPrefix && m.isInLine(o, prefix)
		})
	})
}

// mayPass reports whether a request for a name passes a closed gate: its owner holds that prefix or
// one between it and the name, or it converts or is nested in a grant of anything there.
func (m *model) mayPass(w *modelWaiter, name, prefix string) bool {
	return slices.ContainsFunc(m.grants, func(g *modelGrant) bool {
		return slices.ContainsFunc(g.names, func(n grantedName) bool {
			own := g.session == w.session && g.owner == w.owner && n.Kind == api.KindPrefix && below(name, n.Name)
			return strings.HasPrefix(n.Name, prefix) && (own || g.id == w.converts || slices.Contains(w.within, g.id))
		})
	})
}

func (m *model) nextGate(w *modelWaiter, name, passed string) string {
	for _, prefix := range modelPrefixes {
		if below(name, prefix) && below(prefix, passed) && m.isClosed(prefix, w.turn) && !m.mayPass(w, name, prefix) {
			return prefix
		}
	}
	return ""
}

// isGated reports whether a prefix lock keeps a key from being created.
func (m *model) isGated(name string) bool {
	return m.nextGate(&modelWaiter{owner: "no owner has this name", turn: turnLast}, name, "") != ""
}

// clearsPrefixes reports whether prefix locks let a waiter have one of its names.
func (m *model) clearsPrefixes(w *modelWaiter, want *api.LockSpec) bool {
	switch {
	case m.canReenter(w.session, w.owner, want):
		return true
	case w.gates[want.Name] != "":
		return false
	case want.Kind != api.KindPrefix:
		return true
	}
	for name := range m.inUse {
		if below(name, want.Name) {
			return false
		}
	}
	for _, o := range m.waiters {
		for _, gate := range o.gates {
			if below(gate, want.Name) || gate == want.Name && o.turn < w.turn {
				return false
			}
		}
	}
	return true
}

// settle records whether a name is in use. A name that was released counts until its wakeup, which
// determines the order of tokens.
func (m *model) settle(name string) {
	m.inUse[name] = true
	if len(m.holders(name)) == 0 && m.firstInLine(name) == nil {
		delete(m.inUse, name)
	}
}

// reviewPrefixes opens a name's gate, and wakes the innermost awaited prefix above it.
func (m *model) reviewPrefixes(name string) {
	for _, w := range slices.Clone(m.waiters) {
		for _, want := range slices.SortedFunc(slices.Values(w.wants), func(a, b api.LockSpec) int {
			return strings.Compare(a.Name, b.Name)
		}) {
			if w.gates[want.Name] == name && !m.isClosed(name, w.turn) {
				m.pass(w, &want)
			}
		}
	}
	m.settle(name)
	if len(m.holders(name)) > 0 {
		return
	}
	if first := m.firstInLine(name); first != nil && m.isPrefix(name) {
		m.sendBack(name, first)
	}
	for _, prefix := range slices.Backward(modelPrefixes) {
		if below(name, prefix) && m.isPrefix(prefix) && m.firstInLine(prefix) != nil {
			m.wakeups = append(m.wakeups, modelWakeup{name: prefix})
			return
		}
	}
}

// sendBack returns the first waiter for the first name in use below a prefix to its gates, if that
// name is free and the waiter is later than the prefix's and blocked elsewhere.
func (m *model) sendBack(prefix string, first *modelWaiter) {
	for _, name := range slices.Sorted(maps.Keys(m.inUse)) {
		if !below(name, prefix) {
			continue
		}
		w := m.firstInLine(name)
		if w != nil && len(m.holders(name)) == 0 && w.turn > first.turn && (len(w.wants) > 1 || m.isPrefix(name)) &&
			!m.canGrantEnough(w) {
			w.gates[name] = m.nextGate(w, name, "")
			if w.gates[name] != "" {
				m.wakeups = append(m.wakeups, modelWakeup{name: name})
			}
		}
		return
	}
}

// holdBack returns a waiter that is about to be granted to each gate that it has no right to pass
// now, and that is opening for an earlier waiter. It reports whether there is one.
func (m *model) holdBack(w *modelWaiter) (stopped bool) {
	for _, want := range w.wants {
		if !m.isInLine(w, want.Name) {
			continue
		}
		gate := m.nextGate(w, want.Name, "")
		for gate != "" && !m.isOpening(gate, w.turn) {
			gate = m.nextGate(w, want.Name, gate)
		}
		if gate != "" {
			w.gates[want.Name] = gate
			m.wakeups = append(m.wakeups, modelWakeup{name: want.Name})
			stopped = true
		}
	}
	return stopped
}

// isOpening reports whether the first waiter at a gate is due to pass it, and not later than turn.
func (m *model) isOpening(gate string, turn api.WaiterID) bool {
	for _, first := range m.waiters {
		if slices.Contains(slices.Collect(maps.Values(first.gates)), gate) {
			return first.turn <= turn && !m.isClosed(gate, first.turn)
		}
	}
	return false
}

// pass moves a waiter to its next gate, or to its name.
func (m *model) pass(w *modelWaiter, want *api.LockSpec) {
	w.gates[want.Name] = m.nextGate(w, want.Name, w.gates[want.Name])
	if w.gates[want.Name] != "" {
		return
	}
	m.inUse[want.Name] = true
	m.wakeups = append(m.wakeups, modelWakeup{name: want.Name})
}
