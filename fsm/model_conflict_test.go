package fsm

import "github.com/lockd-io/lockd/fsm/api"

// never is why an acquire can neither be granted nor wait, if so.
func (m *model) never(w *modelWaiter) api.Result {
	if w.converts != 0 {
		return m.convertible(w)
	}
	usable := len(w.wants)
	for i := range w.wants {
		r := m.conflict(w.session, w.owner, &w.wants[i])
		if r.Status == 0 {
			continue
		}
		usable--
		if r.Status != api.StatusKindConflict || usable < w.needs() {
			r.Blame(i)
			return r
		}
	}
	for i := range w.wants {
		if !m.mayQueue(&w.wants[i]) && len(m.available(w)) < w.needs() {
			return api.Refused(api.StatusKindConflict, i)
		}
	}
	return api.Result{}
}

// mayQueue reports whether a want can share a queue with the name's other users.
func (m *model) mayQueue(w *api.LockSpec) bool {
	is := m.declaration(w.Name)
	return is == nil || is.Kind == w.Kind || !m.external
}

// conflict rejects a want whose kind or mode contradicts how the name is used.
func (m *model) conflict(to api.SessionID, owner string, w *api.LockSpec) api.Result {
	is, own := m.declaration(w.Name), m.hold(w.Name, to, owner)
	switch held := m.holders(w.Name); {
	case is == nil:
		return api.Result{}
	case !m.mayQueue(w), len(held) > 0 && !held[0].byValue() && held[0].named(w.Name).Kind != w.Kind:
		return api.Result{Status: api.StatusKindConflict}
	case m.external && is.Limit != w.Limit:
		return api.LimitConflict(is.Limit)
	case len(own) > 0 && own[0].named(w.Name).Mode != w.Mode:
		return api.Result{Status: api.StatusModeConflict}
	}
	return api.Result{}
}
