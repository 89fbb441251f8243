package fsm

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

func (m *model) disconnect(c *api.Command) api.Result {
	if ss := m.sessions[c.For]; ss != nil && ss.attachment == c.Proof {
		ss.attachment = 0
		for _, w := range m.waitsOf(ss) {
			w.interrupted = true
			ss.disconnected = true
			ss.graceEnd = m.now + api.Instant(DisconnectGrace)
		}
	}
	return api.Result{Status: api.StatusOK}
}

func (m *model) waitsOf(ss *modelSession) []*modelWaiter {
	own := slices.DeleteFunc(slices.Clone(m.waiters), func(w *modelWaiter) bool { return w.sender != ss.id })
	slices.SortFunc(own, func(a, b *modelWaiter) int { return cmp.Compare(a.seq, b.seq) })
	return own
}

// setPresence ends a disconnected session's grace period, because it is absent or has returned.
func (m *model) setPresence(ss *modelSession, absent bool) {
	ss.disconnected, ss.graceEnd = absent, 0
	for _, w := range m.waitsOf(ss) {
		for _, want := range w.wants {
			m.wakeups = append(m.wakeups, modelWakeup{name: want.Name})
			if m.canReenter(w.session, w.owner, &want) {
				own := modelWakeup{name: want.Name, entered: true, session: w.session, owner: w.owner}
				m.wakeups = append(m.wakeups, own)
			}
		}
	}
}

func (m *model) isAbsent(w *modelWaiter) bool {
	ss := m.sessions[w.sender]
	return ss != nil && ss.disconnected && ss.graceEnd == 0
}

// isSkipped reports whether later requests for a name overtake a waiter.
func (m *model) isSkipped(w *modelWaiter, want *api.LockSpec) bool {
	return m.isAbsent(w) || m.yields(w, want)
}

// yields reports whether a waiter's limit is at most half of every holder's and is in its way,
// during the first half of its wait.
func (m *model) yields(w *modelWaiter, want *api.LockSpec) bool {
	for _, g := range m.holders(want.Name) {
		if 2*want.Limit > g.named(want.Name).Limit {
			return false
		}
	}
	waited := m.now - w.since
	return want.Kind == api.KindSemaphore && len(w.wants) == 1 && !m.compatible(want) &&
		waited < api.Instant(YieldMax) && (w.deadline == 0 || waited < (w.deadline-w.since)/2)
}
