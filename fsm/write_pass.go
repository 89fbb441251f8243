package fsm

import "github.com/lockd-io/lockd/fsm/api"

// Some Redis clients create a key in order to release a lock: a signal for their waiters, or the
// list to which a semaphore's token returns. If a gate refused that key, the lock would stay held,
// and the prefix would wait for it forever. Only the node can recognize a release, so it marks the
// Write. The new key is a hold like any other.

// passesGates reports whether a Write may create its key below a closed gate. l is the key's lock,
// or nil. It never overtakes the name's own waiters, whose order etcd clients might see (I11).
func (s *State) passesGates(w *api.Write, l *lock) bool {
	if w.Pass == 0 || l != nil && l.waiting > 0 {
		return false
	}
	for prefix := range api.Prefixes(w.Name) {
		above := s.prefixLock(prefix)
		//fault:release-passes-held-prefix false
		if above != nil && above.holds > 0 {
			return w.Pass == api.PassHeld
		}
	}
	return true
}
