package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// converted returns the grant that the head of a name's queue converts, or 0, and the target mode.
func (f *deadlockSearch) converted(name string) (id api.GrantID, to api.Mode) {
	i := slices.IndexFunc(f.asked.specs, func(w api.LockSpec) bool { return w.Name == name })
	if f.asked.converts != 0 && i >= 0 {
		return f.asked.converts, f.asked.specs[i].Mode
	}
	f.s.walkQueue(&f.s.probe.ahead, name, func(e *queueEntry) bool {
		if e.waiter.isTryingConversion() {
			return true
		}
		id, to = e.waiter.converts, e.spec.Mode
		return false
	})
	return id, to
}

// upgradeCycle returns the cycle that an upgrade would form with another waiting upgrade, or nil.
func (s *State) upgradeCycle(r *request, specs []api.LockSpec) (links []api.Link) {
	for i := range specs {
		w := &specs[i]
		s.walkQueue(&s.probe.outer, w.Name, func(e *queueEntry) bool {
			if e.waiter.isTryingConversion() {
				return true
			}
			if o := e.waiter; o.converts != 0 && o.converts != r.converts {
				me, other := s.party(r.holder), s.party(o.holder)
				links = []api.Link{
					{Name: w.Name, Mode: w.Mode, Waiter: me, Blocker: other, Has: api.Shared, Since: o.since},
					{Name: w.Name, Mode: e.spec.Mode, Waiter: other, Blocker: me, Has: api.Shared, Since: s.now},
				}
			}
			return false
		})
		if links != nil {
			return links
		}
	}
	return nil
}
