package fsm

import (
	"cmp"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// A manual hold has no session, so its credential is a hold key: a string that its holder chose.
// The hold's value (see valuehold.go) begins with the hash of that key. It keeps everyone
// out without using the resource itself, so its holder can work under it: an acquire of the lock or
// of permits that presents the key is a guest of the hold, which is its host.
//
// A guest is an ordinary hold alongside its host, with its own session and token. Guests exclude
// each other, and are served in arrival order. They overtake the other waiters, which are waiting
// for the host anyway.
//
// The two end independently. Suppose anna freezes "deploy" for an hour, starts a deployment after
// 59 minutes, and ben is waiting. When the freeze expires, her deployment still holds the lock, so
// ben keeps waiting. Guests that are still in the queue then become ordinary waiters. Deadlock
// detection treats them as such from the start, since the host can end at any time.

const (
	// keyHashMark precedes the hash in a host's value, which is a JSON object: see admin.Note.
	keyHashMark = `{"KeyHash":"`
)

// keyHashOf returns the hash of the hold key that a value begins with, or "".
func keyHashOf(value string) string {
	if rest, ok := strings.CutPrefix(value, keyHashMark); ok && len(rest) >= codec.KeyHashSize {
		return rest[:codec.KeyHashSize]
	}
	return ""
}

// keyHash returns the hash of a host's hold key, or "" for any other grant, and for nil.
func (g *grant) keyHash() string {
	if g == nil || g.kind != holderValue {
		return ""
	}
	return keyHashOf(g.owner)
}

// presentedKeyHash returns a copy of the hash that a backend put in place of c's hold key, or "".
// Text of any other size matches no hold, and would make a waiter's snapshot record invalid.
func presentedKeyHash(c *api.Command) string {
	if len(c.HoldKey) != codec.KeyHashSize {
		return ""
	}
	return strings.Clone(c.HoldKey)
}

// isGuestOf reports whether a request for a spec is a guest of the lock's host.
func (r *request) isGuestOf(l *lock, spec *api.LockSpec) bool {
	return r.mayBeGuest(spec) && r.keyHash == l.valueHold().keyHash()
}

// mayBeGuest reports whether a request has a hold key, and is a session's own for an exclusive
// lock or for permits. A shared guest would turn the host's lock into a shared one.
func (r *request) mayBeGuest(spec *api.LockSpec) bool {
	return r.keyHash != "" && spec.Mode != api.Shared && r.sender == r.session
}

// isGuest reports whether a hold by h would be alongside a host. The keyspace has only the host's
// placeholder then: a later one would sort behind the waiters that the guest has overtaken (I10).
func (l *lock) isGuest(h *holder) bool { return h.kind != holderValue && l.valueHold() != nil }

// hasGuest reports whether a name has both a host and a guest.
func (s *State) hasGuest(name string) bool {
	l := s.lock(name)
	return l != nil && l.holds > 1 && l.valueHold() != nil
}

// admitsGuest reports whether a request that presents the key of l's host can be granted now.
func (s *State) admitsGuest(l *lock, r *request) bool {
	first := s.firstGuest(l)
	return l.holds == 1 && (first == nil || !first.before(r))
}

// nextGuest returns a guest that can be granted now, or nil.
func (s *State) nextGuest(l *lock) *waiter {
	if s.guests.Len() == 0 {
		return nil
	}
	if guest := s.firstGuest(l); guest != nil && s.grantable(guest) {
		return guest
	}
	return nil
}

// firstGuest returns the first waiter that presents the key of l's host, or nil.
func (s *State) firstGuest(l *lock) *waiter {
	hash := l.valueHold().keyHash()
	if hash == "" {
		return nil
	}
	first := &queueEntry{waiter: &waiter{request: request{keyHash: hash}}, spec: &api.LockSpec{Name: l.name}}
	for e := range from(s.guests, first) {
		if e.spec.Name == l.name && e.waiter.keyHash == hash {
			return e.waiter
		}
		break
	}
	return nil
}

// guestLess orders by name, key and turn.
func guestLess(a, b *queueEntry) bool {
	return cmp.Or(cmp.Compare(a.spec.Name, b.spec.Name), cmp.Compare(a.waiter.keyHash, b.waiter.keyHash),
		cmp.Compare(a.waiter.turn, b.waiter.turn)) < 0
}

// indexGuest adds a waiter to State.guests, for each name of which it may be a guest.
func (s *State) indexGuest(w *waiter) {
	for i := 0; w.keyHash != "" && i < len(w.entries); i++ {
		if w.mayBeGuest(&w.specs[i]) && !s.isAbsent(w) {
			s.guests.ReplaceOrInsert(&w.entries[i])
		}
	}
}

// unindexGuest undoes indexGuest.
func (s *State) unindexGuest(w *waiter) {
	for i := 0; w.keyHash != "" && i < len(w.entries); i++ {
		s.guests.Delete(&w.entries[i])
	}
}

// leavePlaceholder disposes of an ended hold's placeholder. A host leaves it to its guest, or the
// first key in the queue would seem to hold the lock.
func (s *State) leavePlaceholder(l *lock, ended *grant) {
	if ended.kind == holderValue && l.holds > 0 {
		s.movePlaceholder(l.name, ended.holder(), 0, s.firstHold(l.name).holder())
	} else {
		s.removePlaceholder(ended.name, ended.holder(), 0)
	}
}

// waitingGuests visits the waiters that have a hold key.
func (v *View) waitingGuests(visit func(*waiter) bool) {
	v.parked.Ascend(func(w *waiter) bool { return w.keyHash == "" || visit(w) })
}

// codeGuest codes what a waiter's record omits, since few need it.
func codeGuest(x *codec.Coder[[]byte], w *waiter) {
	codec.Number(x, &w.sender)
	codec.Number(x, &w.seq)
	x.Text(&w.keyHash, codec.KeyHashSize)
	x.Check(len(w.keyHash) == codec.KeyHashSize)
}

func (s *State) loadGuest(record *waiter) bool {
	w := s.waiter(record.sender, record.seq)
	if w == nil || w.keyHash != "" {
		return false
	}
	w.keyHash = record.keyHash
	s.indexGuest(w)
	return true
}

// guests checks that State.guests has exactly the queue entries of possible guests (I5).
func (c *checker) guests() {
	entries := 0
	for e := range c.s.queues.Ascend {
		if !e.waiter.mayBeGuest(e.spec) || c.s.isAbsent(e.waiter) {
			continue
		}
		entries++
		if !c.s.guests.Has(e) {
			c.broken("I5: waiter %d has a hold key, and is not indexed for %q", e.waiter.turn, e.spec.Name)
		}
	}
	if entries != c.s.guests.Len() {
		c.broken("I5: %d queue entries have a hold key, and %d are indexed", entries, c.s.guests.Len())
	}
}
