package fsm

import "github.com/lockd-io/lockd/fsm/api"

// Manual holds add two kinds of request that are granted out of turn: the guests of a manual hold
// (manual_guest.go), and freezes (prefix_freeze.go). A lock that is neither held manually nor a
// prefix has none.

// checkOutOfTurn replaces the ordinary rules of checkSpec for a guest, and for a prefix that a
// freeze waits for. decided is false in all other cases.
func (s *State) checkOutOfTurn(l *lock, r *request, spec *api.LockSpec) (admitted, decided bool) {
	if r.mayBeGuest(spec) && r.presents(l.value()) {
		return s.admitsGuest(l, r), true
	}
	if freeze := s.firstFreeze(l.name); freeze != nil {
		return freeze.turn == r.turn && l.holds == 0 && s.isClearBelow(l.name, 0), true
	}
	return false, false
}

// nextOutOfTurn returns a guest or a freeze that can be granted now, or nil.
func (s *State) nextOutOfTurn(l *lock) *waiter {
	if s.guests.Len() > 0 {
		if guest := s.firstGuest(l); guest != nil && s.grantable(guest) {
			return guest
		}
	}
	if freeze := s.firstFreeze(l.name); freeze != nil && s.grantable(freeze) {
		return freeze
	}
	return nil
}
