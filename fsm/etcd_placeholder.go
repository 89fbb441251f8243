package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// An etcd client learns who is ahead of it from the keys under NAME/, in creation order. So once
// one requests a lock that is in use, every holder and waiter without such a key gets a
// placeholder. It is created when its owner joins the queue, survives the grant, and is deleted
// when the hold ends. Its position among the keys thus matches its owner's in the queue (I11).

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
		return a.name < b.name //mutant:equivalent <= they differ
	case a.holder != b.holder:
		return a.holder.less(&b.holder)
	default:
		return a.turn < b.turn
	}
}

func (p *etcdLocks) ShowQueue(name string, most int) (shown int) {
	s := (*State)(p)
	l := s.lock(name)
	if l == nil || l.shown || l.kind != api.KindLock {
		return 0
	}
	shown = int(l.holds + l.waiting)
	if shown > most {
		return shown
	}
	l = s.ownLock(l)
	l.shown = true
	l.holders.each(nil, func(g *grant) bool {
		s.addPlaceholder(l, g.holder(), 0, g.id)
		return true
	})
	s.walkQueue(&s.probe.outer, name, func(e *queueEntry) bool {
		if s.isAbsent(e.waiter) {
			s.updateLine(e)
		}
		if !e.waiter.isConversion() {
			s.addPlaceholder(l, e.waiter.holder, e.waiter.turn, 0)
		}
		return true
	})
	return shown
}

// mayHide reports whether a shown queue can be hidden again if it has no etcd key. A guarded name
// would gain nothing, since it skips no waiters either way.
//
// A hold keeps its placeholder. Observers would take the deletion for a release, and so would a
// candidate whose own key has just expired: it would consider itself elected alongside the holder.
func (s *State) mayHide(l *lock) bool {
	return l.shown && l.holds == 0 && l.waiting <= keyspace.ShownMax && !s.guards(l.name)
}

// hideQueue undoes ShowQueue unless an etcd client waits, so that absent waiters are skipped again.
func (s *State) hideQueue(l *lock) {
	all := while(s.queues, firstOf(l.name), func(e *queueEntry) bool {
		return e.spec.Name == l.name && !e.waiter.isEtcdKey()
	})
	s.steps += len(all)
	if len(all) < int(l.waiting) {
		return
	}
	s.ownLock(l).shown = false
	for _, e := range all {
		s.removePlaceholder(l.name, e.waiter.holder, e.waiter.turn)
		if s.isAbsent(e.waiter) {
			s.updateLine(e)
		}
	}
	s.steps += s.space.Steps()
	s.wakeQueue(l.name)
}

// needsPlaceholder reports whether the lock's queue is shown to etcd clients and h has no key of
// its own in it.
func (l *lock) needsPlaceholder(h *holder) bool {
	//fault:holder-hidden-from-etcd false
	return l.shown && (h.kind != holderKey || h.owner == l.name) // a key can be the name itself
}

// addPlaceholder creates the key for the waiter with this turn or, if turn is 0, for a hold that
// has none left from its wait.
func (s *State) addPlaceholder(l *lock, h holder, turn api.WaiterID, id api.GrantID) {
	t := placeholder{name: l.name, holder: h, turn: turn}
	if !l.needsPlaceholder(&h) || turn == 0 && l.isGuest(&h) || s.placeholders.Has(&t) {
		return
	}
	t.key = keyspace.PlaceholderKey(l.name, 'w', uint64(turn))
	if turn == 0 {
		t.key = keyspace.PlaceholderKey(l.name, 'g', uint64(id))
	}
	s.placeholders.ReplaceOrInsert(&t)
	label := ""
	if ss := s.session(h.session); ss != nil {
		label = ss.label
	}
	s.space.AddPlaceholder(t.key, label, (*etcdLocks)(s).Next())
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
	if s.isHeldBack(w) {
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
		s.space.Remove(t.key, (*etcdLocks)(s).Next())
	}
}
