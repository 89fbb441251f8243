package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// An etcd client considers itself the holder of NAME once no key under NAME/ is older than its own:
// see Mutex in go.etcd.io/etcd/client/v3/concurrency. So once one requests a lock that is in use,
// the lock is shown: every holder and waiter without such a key gets a placeholder.
//
// Invariant: the keys of a shown lock were created in the order in which their owners hold and wait
// for it (I10). A new key sorts last, so a placeholder is reassigned rather than recreated:
//
//	the lock becomes shown   ShowQueue          creates them for holds, then for waiters in order
//	a request is queued      showWaiter         creates one, at the end like its waiter
//	a waiter is granted      keepPlaceholders   reassigns it to the hold
//	a hold begins            showHold           creates one, unless its wait has left one
//	a hold replaces another  movePlaceholder    reassigns it
//	a wait or a hold ends    removePlaceholder  deletes it
//	the lock is hidden       hideQueue          deletes them all
//
// That suffices for a queue that is served in order. Each feature that lets a request overtake
// another has its own way to keep the invariant:
//
//	isConversion    this waiter needs no key, since its hold has one     rwlock_convert.go
//	isGuest         this hold shares the key of another, and inherits it manual_guest.go
//	updateSkipping  no waiter is skipped while its lock is shown         queue_absence.go

// A placeholder is an etcd key that stands for a waiter or a hold.
type placeholder struct {
	name   string
	holder              // its owner
	turn   api.WaiterID // of a waiter; 0 for a hold
	key    string       // in the keyspace
}

func placeholderLess(a, b *placeholder) bool {
	switch {
	case a.name != b.name:
		return a.name < b.name
	case a.holder != b.holder:
		return a.holder.less(&b.holder)
	default:
		return a.turn < b.turn
	}
}

// ShowQueue implements keyspace.Locks. It returns how many keys are needed, and creates none if
// that exceeds most.
func (p *keyspaceLocks) ShowQueue(name string, most int) (needed int) {
	s := (*State)(p)
	l := s.lock(name)
	if l == nil || l.shown || l.kind != api.KindLock {
		return 0
	}
	needed = int(l.holds + l.waiting)
	if needed > most {
		return needed
	}
	l = s.ownLock(l)
	l.shown = true
	l.holders.each(nil, func(g *grant) bool {
		s.showHold(l, g)
		return true
	})
	s.walkQueue(&s.probe.outer, name, func(e *queueEntry) bool {
		s.updateSkipping(e)
		s.showWaiter(l, e.waiter)
		return true
	})
	return needed
}

// mayHide reports whether a shown queue can be hidden again if it has no etcd key. The only gain
// is that absent waiters can be skipped.
//
// A hold keeps its placeholder. Observers would take the deletion for a release, and so would a
// candidate whose own key has just expired: it would consider itself elected alongside the holder.
func (s *State) mayHide(l *lock) bool {
	return l.shown && l.holds == 0 && l.waiting <= keyspace.ShownMax
}

// hideQueue undoes ShowQueue if mayHide allows it and no etcd client waits.
func (s *State) hideQueue(l *lock) {
	if !s.mayHide(l) {
		return
	}
	all := while(s.queues, firstOf(l.name), func(e *queueEntry) bool {
		return e.spec.Name == l.name && !e.waiter.isKeyspaceKey()
	})
	s.steps += len(all)
	if len(all) < int(l.waiting) {
		return
	}
	s.ownLock(l).shown = false
	for _, e := range all {
		s.removePlaceholder(l.name, e.waiter.holder, e.waiter.turn)
		s.updateSkipping(e)
	}
	s.steps += s.space.Steps()
	s.wakeQueue(l.name)
}

// needsPlaceholder reports whether the lock's queue is shown to etcd clients and h has no key of
// its own in it. An etcd client's key is its owner, and the key NAME itself is not under NAME/.
func (l *lock) needsPlaceholder(h *holder) bool {
	//fault:holder-hidden-from-etcd false
	return l.shown && (h.kind != holderKey || h.owner == l.name)
}

// showWaiter creates a waiter's placeholder, if it needs one.
func (s *State) showWaiter(l *lock, w *waiter) {
	if l.needsPlaceholder(&w.holder) && !w.isConversion() {
		s.addPlaceholder(&placeholder{name: l.name, holder: w.holder, turn: w.turn}, 'w', uint64(w.turn))
	}
}

// showHold creates the placeholder of g's hold, if it needs one.
func (s *State) showHold(l *lock, g *grant) {
	if h := g.holder(); l.needsPlaceholder(&h) && !l.isGuest(&h) {
		s.addPlaceholder(&placeholder{name: l.name, holder: h}, 'g', uint64(g.id))
	}
}

// addPlaceholder adds t, unless it exists, with a key that ends in a letter and a number.
func (s *State) addPlaceholder(t *placeholder, letter byte, number uint64) {
	if s.placeholders.Has(t) {
		return
	}
	t.key = keyspace.PlaceholderKey(t.name, letter, number)
	s.placeholders.ReplaceOrInsert(t)
	label := ""
	if ss := s.session(t.session); ss != nil {
		label = ss.label
	}
	s.space.AddPlaceholder(t.key, label, (*keyspaceLocks)(s).Next())
}

// movePlaceholder reassigns a placeholder, if there is one, to another hold. A new key would sort
// behind the waiters.
func (s *State) movePlaceholder(name string, of holder, turn api.WaiterID, to holder) {
	if t, had := s.placeholders.Delete(&placeholder{name: name, holder: of, turn: turn}); had {
		s.placeholders.ReplaceOrInsert(&placeholder{name: t.name, holder: to, key: t.key}) // name might alias the entry
	}
}

// keepPlaceholders reassigns w's placeholders to its holds, just before w is granted. Those for
// names that it re-enters or does not get are deleted with the wait.
func (s *State) keepPlaceholders(w *waiter, granted []api.LockSpec) {
	if s.placeholders.Len() == 0 {
		return
	}
	for i := range granted {
		name := granted[i].Name
		if !s.lock(name).isGuest(&w.holder) && !s.placeholders.Has(&placeholder{name: name, holder: w.holder}) {
			s.movePlaceholder(name, w.holder, w.turn, w.holder)
		}
	}
}

// removePlaceholder deletes the key of a waiter or a hold, if it has one.
func (s *State) removePlaceholder(name string, h holder, turn api.WaiterID) {
	if s.placeholders.Len() == 0 { // the search key would be allocated
		return
	}
	if t, had := s.placeholders.Delete(&placeholder{name: name, holder: h, turn: turn}); had {
		s.space.Remove(t.key, (*keyspaceLocks)(s).Next())
	}
}
