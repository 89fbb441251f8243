package fsm

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// A lock is a name in use, as a mutex, a read-write lock or a semaphore. The first acquire creates
// it, and it is deleted when it has no holders or waiters. Its waiters are in State.queues.
type lock struct {
	era   uint64
	name  string
	limit api.Permits // of a semaphore: the lowest limit of its holds; otherwise 0
	kind  api.Kind    // see State.updateKind
	shown bool        // its holders and waiters have keys in the keyspace: see placeholder
	named bool        // its name is a key in the keyspace: see ShowHeld

	// Derived.
	tally
	holders holders
	// limits is nil if all holds have the same limit. It is replaced, never modified. Few locks
	// have it, and a pointer keeps lock in a smaller size class than a slice would.
	limits *[]limitUse
}

// A tally counts a lock's holders and waiters.
type tally struct {
	mode    api.Mode    // of the holds that are not permits; 0 if there are none
	holds   uint32      // one per owner; for a semaphore, one per grant
	grants  uint32      // more than holds after a re-entry
	waiting uint32      // length of the queue
	taken   api.Permits // held permits of a semaphore
}

// fits reports whether another hold is compatible with the existing ones (I1). This is the main
// difference between a mutex, a read-write lock and a semaphore.
func (l *lock) fits(mode api.Mode, permits, limit api.Permits) bool {
	switch mode {
	case api.Counted:
		return l.fitsPermits(permits, limit) // semaphore.go
	case api.Shared:
		return l.fitsReader() // rwlock.go
	default:
		return l.fitsExclusive() // mutex.go
	}
}

// take counts a new hold, and leave an ended one.
func (l *lock) take(mode api.Mode, permits, limit api.Permits) {
	if mode == api.Counted {
		l.takePermits(permits, limit)
	} else {
		l.mode = mode
	}
	l.holds++
}

func (l *lock) leave(permits, limit api.Permits) {
	l.returnPermits(permits, limit)
	l.holds--
	if l.holds == 0 || permits == 0 && l.taken > 0 { // a host can leave a guest's permits behind
		l.mode = 0
	}
}

// isIdle reports whether a name has no holders or waiters. It is then deleted at the end of the
// command, or by a later entry if the budget is spent.
func (l *lock) isIdle() bool { return l.holds == 0 && l.waiting == 0 }

// useLock returns a name's lock for modification, creating it if the name is idle.
func (s *State) useLock(spec *api.LockSpec) *lock {
	if l := s.lock(spec.Name); l != nil {
		l = s.ownLock(l)
		if l.isIdle() && l.kind != spec.Kind {
			l.kind = spec.Kind
			l.limit = spec.Limit
			l.shown = false
		}
		l.adoptKind(spec) // hook
		return l
	}
	l := s.spareLocks.take()
	*l = lock{era: s.era, name: strings.Clone(spec.Name), kind: spec.Kind, limit: spec.Limit}
	s.putLock(l)
	return l
}

// deleteLock deletes an idle name.
func (s *State) deleteLock(l *lock) {
	if l.named {
		s.space.Remove(l.name, (*keyspaceLocks)(s).Next()) // hook
	}
	s.locks.Delete(l)
	s.found = found{name: l.name}
	if l.era == s.era {
		s.spareLocks.put(l)
	}
}

// A holderKind says what a holder's owner field means, and so what can end its holds.
type holderKind uint8

const (
	// holderClient: an owner chosen by a client, with or without a session. It releases by grant
	// ID.
	holderClient holderKind = iota
	// holderValue: the value of a value hold, which can be any bytes. See valuehold.go.
	holderValue
	// holderKey: a key in the keyspace, which holds the lock while it exists.
	holderKey
	// holderNobody: the remainder of a MinHold. No client relies on it, and only its deadline or an
	// operator ends it. See State.keepHold.
	holderNobody
	// holderPending: a request for a manual hold, which is granted as a holderValue. See
	// manual.go.
	holderPending
	holderEnd
)

// A holder identifies who holds or waits for a name. Only a holderClient can have a session.
type holder struct {
	session api.SessionID
	kind    holderKind
	owner   string
}

// canWait reports whether a holder of this kind can also be a waiter.
func (h *holder) canWait() bool { return h.kind != holderValue && h.kind != holderNobody }

// keptOwner returns a copy of the owner that can outlive the command. A holderKey shares the
// keyspace's string.
func (h *holder) keptOwner() string {
	if h.kind == holderKey {
		return h.owner
	}
	return strings.Clone(h.owner)
}

func (g *grant) holder() holder { return holder{g.session, g.kind, g.owner} }

// less orders holders. The zero holder comes first.
func (h *holder) less(o *holder) bool {
	switch {
	case h.session != o.session:
		return h.session < o.session
	case h.kind != o.kind:
		return h.kind < o.kind
	default:
		return h.owner < o.owner
	}
}

// shown returns the owner in printable form. A long value is truncated, or every listing and change
// would carry all of it. Other owners stay complete, because readers compare them.
func (h holder) shown() string {
	if h.kind != holderValue {
		return h.owner
	}
	text := strings.TrimPrefix(h.owner, "\x00") // the prefix of hashes and other composite values
	if len(text) > api.ShownSizeMax {
		text = firstBytes(text, api.ShownSizeMax-len(shortened)) + shortened
	}
	if api.ValidText(text, api.ShownSizeMax) {
		return text
	}
	start := firstBytes(h.owner, (api.ShownSizeMax-len(shortened)-len(`""`))/len(`\xff`))
	if len(start) < len(h.owner) {
		return strconv.QuoteToASCII(start) + shortened
	}
	return strconv.QuoteToASCII(h.owner)
}

// shortened marks a truncated value.
const shortened = "…"

// firstBytes returns at most n bytes of text, without splitting a character.
func firstBytes(text string, n int) string {
	if len(text) <= n {
		return text
	}
	for end := n; end > n-utf8.UTFMax; end-- {
		if utf8.RuneStart(text[end]) {
			return text[:end]
		}
	}
	return text[:n] // not UTF-8
}

// holders is a lock's set of grants, ordered by holder and ID. Nearly every lock has one grant,
// which needs no tree. Only a lock of the current era may change its holders.
type holders struct {
	one  *grant               // if there is exactly one
	many ordered.Tree[*grant] // if there are more
}

// holdLess orders one lock's grants by holder and ID.
func holdLess(a, b *grant) bool {
	if sameHold(a, b) {
		return a.id < b.id
	}
	x, y := a.holder(), b.holder()
	return x.less(&y)
}

// sameHold reports whether two grants of a lock have the same holder.
func sameHold(a, b *grant) bool {
	return a.session == b.session && a.kind == b.kind && a.owner == b.owner
}

// put adds a grant, or replaces an older copy of it.
func (h *holders) put(g *grant) {
	switch {
	case h.many != nil:
		h.many.ReplaceOrInsert(g)
	case h.one == nil || h.one.id == g.id:
		h.one = g
	default:
		h.many = ordered.New(holdLess)
		h.many.ReplaceOrInsert(h.one)
		h.many.ReplaceOrInsert(g)
		h.one = nil
	}
}

func (h *holders) remove(g *grant) {
	if h.many == nil {
		h.one = nil
		return
	}
	h.many.Delete(g)
	if h.many.Len() == 1 {
		h.one, _ = h.many.Min()
		h.many = nil
	}
}

// clone returns an independent copy.
func (h *holders) clone() holders {
	if h.many != nil {
		return holders{many: ordered.Clone(h.many)}
	}
	return *h
}

// first returns the first grant that is not less than from, or nil.
func (h *holders) first(from *grant) (found *grant) {
	h.each(from, func(g *grant) bool {
		found = g
		return false
	})
	return found
}

// each visits the grants starting at from, or all if it is nil, until visit returns false.
func (h *holders) each(from *grant, visit func(*grant) bool) {
	switch {
	case h.many != nil && from == nil:
		ordered.Ascend(h.many, visit)
	case h.many != nil:
		ordered.AscendFrom(h.many, from, visit)
	case h.one != nil && (from == nil || !holdLess(h.one, from)):
		visit(h.one)
	}
}

// Modes keep holders apart, and kinds do not. Permits exclude a name's exclusive and shared holds
// as those exclude each other (I1), and all three wait in one queue (I6). So a manual hold, which
// is exclusive, drains a semaphore as a writer drains readers, and then keeps its permits out.
//
// Using one name both as a lock and as a semaphore is usually a mistake, however. A new request is
// therefore refused if it cannot do without a name that is held as the other kind. A manual hold is
// no such mistake: it sets a name aside, whatever its use. It is never refused for its kind, and
// causes no such refusal. The same goes for any value hold, since a write can turn one into the
// other.
//
// Only requests that cannot even share a queue are always kept apart: see lock.conflict.

// isHeldAsOtherKind reports whether a spec asks for permits of a held lock, or the reverse.
func (l *lock) isHeldAsOtherKind(spec *api.LockSpec) bool {
	return l.holds > 0 && (l.taken > 0) != (spec.Mode == api.Counted) && l.valueHold() == nil
}

// conflict returns a rejection if a spec cannot join the name's queue. The keyspace's keys cannot
// stand for permits (I10), and an external store has one kind and one limit for each name.
func (l *lock) conflict(spec *api.LockSpec, externalStore bool) api.Result {
	switch {
	case l.isIdle():
		return api.Result{}
	case l.kind != spec.Kind && (externalStore || l.isInKeyspace()):
		return api.Result{Status: api.StatusKindConflict}
	case l.limit != spec.Limit && externalStore:
		return api.LimitConflict(l.limit)
	}
	return api.Result{}
}

// isInKeyspace reports whether a key in the keyspace holds the lock, or its queue is shown there.
func (l *lock) isInKeyspace() bool {
	return l.shown || l.holders.one != nil && l.holders.one.kind == holderKey
}

// checkQueues returns a rejection if a request cannot join the queue of one of its names.
func (s *State) checkQueues(specs []api.LockSpec) api.Result {
	for i := range specs {
		l := s.lock(specs[i].Name)
		if l == nil {
			continue
		}
		if refusal := l.conflict(&specs[i], s.externalStore); refusal.Status != 0 {
			refusal.Blame(i)
			return refusal
		}
	}
	return api.Result{}
}

// kindOf returns the kind of the name's holds and waits in a mode.
func (l *lock) kindOf(mode api.Mode) api.Kind {
	if l.kind == api.KindSemaphore && mode != api.Counted {
		return api.KindLock
	}
	return l.kind
}

// countPermits follows a spec's arrival in a queue, and uncountPermits its departure.
func (s *State) countPermits(l *lock, spec *api.LockSpec) {
	s.demands.add(l.name, demand{queued: int64(spec.Permits)})
	l.adoptKind(spec)
}

func (s *State) uncountPermits(l *lock, spec *api.LockSpec) {
	s.demands.add(l.name, demand{queued: -int64(spec.Permits)})
	s.updateKind(l)
}

// adoptKind makes a lock a semaphore if a spec asks for permits.
func (l *lock) adoptKind(spec *api.LockSpec) {
	if l.kind == api.KindLock && spec.Kind == api.KindSemaphore {
		l.kind, l.limit = spec.Kind, spec.Limit
	}
}

// updateKind follows the end of a hold or a wait. A name in use is a semaphore only while permits
// are held or awaited.
func (s *State) updateKind(l *lock) {
	if l.kind == api.KindSemaphore && !l.isIdle() && !s.usesPermits(l) {
		l.kind, l.limit = api.KindLock, 0
	}
}

func (s *State) usesPermits(l *lock) bool { return l.taken > 0 || s.demands[l.name].queued > 0 }
