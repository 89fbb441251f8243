package fsm

import "cmp"

// A client may choose the number of a request itself, as an Idempotency-Key of HTTP. A copy of
// the request does nothing then. The network can deliver one long after what the request has acquired was released, and a network
// knows no machine time. So the machine remembers such a number for MemoryTime after the end of what the request did.

// keptBit marks the nonces of clients.
const keptBit = 1 << 63

// Remembered returns the nonce for a client's own number of its request, which is remembered after the request.
func (n Nonce) Remembered() Nonce { return Nonce{Hi: n.Hi | keptBit, Lo: n.Lo} }

// Transient returns the nonce for a number that nobody uses later.
func (n Nonce) Transient() Nonce { return Nonce{Hi: n.Hi &^ keptBit, Lo: n.Lo} }

func (n Nonce) isKept() bool { return n.Hi&keptBit != 0 }

func (n Nonce) compare(m Nonce) int { return cmp.Or(cmp.Compare(n.Hi, m.Hi), cmp.Compare(n.Lo, m.Lo)) }

// A memory is a request that is over. It does not change.
type memory struct {
	keyOf
	until Instant // then it is forgotten
}

func memoryLess(a, b *memory) bool {
	return cmp.Or(cmp.Compare(a.until, b.until), cmp.Compare(a.session, b.session), a.key.compare(b.key)) < 0
}

// remember adds a request that is over. If there are too many, the oldest is forgotten.
func (s *State) remember(of keyOf) {
	if old := s.memories[of]; old != nil {
		s.memoriesByEnd.Delete(old)
	}
	m := &memory{keyOf: of, until: s.now.Add(MemoryTime)}
	s.memories[of] = m
	s.memoriesByEnd.ReplaceOrInsert(m)
	for range 2 { // What is over has no timer, and is removed here, little by little. There may be a million.
		oldest, found := s.memoriesByEnd.Min()
		if !found || oldest.until > s.now && s.memoriesByEnd.Len() <= MemoriesMax {
			return
		}
		s.memoriesByEnd.Delete(oldest)
		delete(s.memories, oldest.keyOf)
	}
}

// refuseKey ends an acquire on behalf of another whose client is told that somebody else has the lock: its other copies no longer wait for
// it, and those that are still to come do nothing.
func (s *State) refuseKey(k keyOf, why Status) {
	if !k.key.isKept() {
		return
	}
	s.remember(k)
	for _, w := range s.copiesOf(k) {
		s.refuseWaiter(w, why)
	}
}

// remembered finds a request that is over; nil if there was none.
func (s *State) remembered(of keyOf) *memory {
	if m := s.memories[of]; m != nil && m.until > s.now {
		return m
	}
	return nil
}
