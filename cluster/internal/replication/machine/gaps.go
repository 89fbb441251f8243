package machine

import "github.com/lockd-io/lockd/fsm"

// publishedGaps is a version of the state's gaps, for readers that must not wait for Apply.
type publishedGaps struct {
	all     []fsm.Gap
	changed chan struct{} // closed when there is a newer version
}

// Gaps returns the gaps of the token counter, and a channel that is closed when they change.
func (m *Machine) Gaps() ([]fsm.Gap, <-chan struct{}) {
	current := m.gaps.Load()
	return current.all, current.changed
}

func (m *Machine) publishGapsLocked() {
	old, all := m.gaps.Load(), m.state.Gaps()
	if old != nil && latestGap(old.all) == latestGap(all) {
		return
	}
	m.gaps.Store(&publishedGaps{all: all, changed: make(chan struct{})})
	if old != nil {
		close(old.changed)
	}
}

func latestGap(all []fsm.Gap) fsm.Gap {
	if len(all) == 0 {
		return fsm.Gap{}
	}
	return all[len(all)-1]
}
