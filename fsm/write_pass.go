package fsm

// Some Redis clients create a key in order to release a lock: a signal for their waiters, or the
// list to which a semaphore's token returns. If a gate refused that key, the lock would stay held,
// and the prefix would wait for it forever. Only the node can recognize a release, so it marks the
// Write. The new key is a hold like any other.

// A Pass says which closed gates a Write may pass to create its key.
type Pass uint8

const (
	_ Pass = iota
	// PassAwaited passes the prefixes that are only awaited, as a nested acquire does.
	PassAwaited
	// PassHeld also passes a held prefix. Nodes hide the key from clients for as long as that
	// lasts.
	PassHeld
	passEnd
)

// passShift is the position of the Pass in a Write's kind byte.
const passShift = 4

// codeKind codes Kind and Pass. A Write without a Pass has the bytes of LevelFirst.
func (w *Write) codeKind(x *coder[string]) {
	both := w.Kind | WriteKind(w.Pass)<<passShift
	number(x, &both)
	if x.reads {
		w.Kind, w.Pass = both&(1<<passShift-1), Pass(both>>passShift)
	}
	x.check(w.Kind < writeEnd && w.Pass < passEnd)
}

// hasPass reports whether any of the command's writes has a Pass.
func (c *Command) hasPass() bool {
	for i := range c.Writes {
		if c.Writes[i].Pass != 0 {
			return true
		}
	}
	return false
}

// passesGates reports whether a Write may create its key below a closed gate. l is the key's lock,
// or nil. It never overtakes the name's own waiters, whose order etcd clients might see (I11).
func (s *State) passesGates(w *Write, l *lock) bool {
	if w.Pass == 0 || l != nil && l.waiting > 0 {
		return false
	}
	for prefix := range prefixesOf(w.Name) {
		above := s.prefixLock(prefix)
		//fault:release-passes-held-prefix false
		if above != nil && above.holds > 0 {
			return w.Pass == PassHeld
		}
	}
	return true
}
