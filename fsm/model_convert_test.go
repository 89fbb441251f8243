package fsm

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// convertible rejects a conversion that can never be granted. It has the owner of its grant
// afterwards.
func (m *model) convertible(w *modelWaiter) api.Result {
	g := m.grant(w.converts)
	switch {
	case g == nil || g.session != w.session || g.byValue() || g.kept || g.proof != w.proof:
		return api.Result{Status: api.StatusNotHeld}
	case len(g.names) != len(w.wants):
		return api.Result{Status: api.StatusInvalid}
	}
	w.owner = g.owner
	for i, want := range w.wants {
		switch n := g.named(want.Name); {
		case n == nil:
			return api.Refused(api.StatusInvalid, i)
		case n.Kind != api.KindLock:
			return api.Refused(api.StatusKindConflict, i)
		case n.Mode != want.Mode && len(m.hold(want.Name, g.session, g.owner)) > 1:
			return api.Refused(api.StatusModeConflict, i)
		}
	}
	return api.Result{}
}

func (m *model) canConvert(w *modelWaiter, want *api.LockSpec) bool {
	own := m.hold(want.Name, w.session, w.owner)
	return own[0].named(want.Name).Mode == want.Mode ||
		len(own) == 1 && (want.Mode == api.Shared || len(m.holders(want.Name)) == 1)
}

// opposed reports whether another conversion waits for one of the names.
func (m *model) opposed(w *modelWaiter) bool {
	return w.converts != 0 && slices.ContainsFunc(m.waiters, func(o *modelWaiter) bool {
		return o.converts != 0 && o.converts != w.converts &&
			slices.ContainsFunc(w.wants, func(want api.LockSpec) bool { return o.want(want.Name) != nil })
	})
}

// convert replaces a grant by another one of the same holder.
func (m *model) convert(w *modelWaiter) api.Result {
	old := m.grant(w.converts)
	g := *old
	m.lastGrant++
	g.id = m.lastGrant
	g.seq = 0
	g.key = w.key
	g.names = nil
	g.former = nil
	r := api.Result{Status: api.StatusOK, Grant: g.id, Until: g.until, Count: 1, Session: w.session}
	if w.sender == w.session {
		g.seq, r.Session = w.seq, 0
	}
	to := w.wants[0].Mode
	for _, n := range old.byName() {
		if n.Mode == api.Shared && to == api.Exclusive {
			m.lastToken++
			n.token = m.lastToken
		}
		n.Mode = to
		g.names = append(g.names, n)
	}
	if to == api.Exclusive {
		g.former = old
	}
	m.exchange(old, &g)
	var names []grantedName
	for _, want := range w.wants {
		names = append(names, *g.named(want.Name))
	}
	r.Token, r.Rest = names[0].token, tokensOf(names[1:])
	return r
}

func (m *model) exchange(old, by *modelGrant) {
	m.grants[slices.Index(m.grants, old)] = by
	slices.SortFunc(m.grants, func(a, b *modelGrant) int { return cmp.Compare(a.id, b.id) })
	for _, n := range by.byName() {
		m.wakeups = append(m.wakeups, modelWakeup{name: n.Name},
			modelWakeup{name: n.Name, entered: true, session: by.session, owner: by.owner})
	}
	m.endConversions(old, by.key)
}

// void ends a grant that its client never received. Undoing an upgrade restores the previous grant,
// with the current deadline.
func (m *model) void(g *modelGrant) {
	if g.former == nil {
		m.undoGrant(g)
		return
	}
	back := *g.former
	back.former = nil
	back.until = g.until
	back.key = api.Nonce{}
	back.names = slices.Clone(back.names)
	for i := range back.names {
		n, now := &back.names[i], g.named(back.names[i].Name)
		n.left = now.left
		if len(m.hold(n.Name, g.session, g.owner)) > 1 { // its owner has entered again, as a writer
			n.Mode, n.token = now.Mode, now.token
		}
	}
	m.exchange(g, &back)
}

// releaseConverted makes undoing an upgrade leave nothing, since the client has released the
// original grant.
func (m *model) releaseConverted(c *api.Command, to api.SessionID) {
	all := m.holders(c.Specs[0].Name)
	if len(all) != 1 || all[0].session != to || all[0].former == nil || all[0].former.id != c.Grant ||
		all[0].proof != c.Proof {
		return
	}
	all[0].former = nil
	for i := range all[0].names {
		n := &all[0].names[i]
		n.left = max(n.left, n.least)
	}
}

// endConversions rejects the conversions of a grant that has ended, except for copies of the one
// with the key by, which has replaced it.
func (m *model) endConversions(g *modelGrant, by api.Nonce) {
	for _, w := range slices.Clone(m.waiters) {
		if w.converts == g.id && w.session == g.session && (by == api.Nonce{} || w.key != by) {
			m.refuse(w, api.StatusNotHeld)
		}
	}
}
