package fsm

import "github.com/lockd-io/lockd/fsm/keyspace"

// Clients of etcd find out who is ahead of them by the keys below NAME/, in the order of their creation.
// So once one of them asks for a lock that is in use, everybody in its queue who has no such key gets one:
// a placeholder. It is made when its owner enters the queue, stays when the wait becomes a hold, and is deleted
// when that ends. Then it is in the same place among the keys as its owner in the queue (I11).

// A placeholder is a key of the keyspace that stands for a waiter, or for a hold.
type placeholder struct {
	name   string
	holder          // its owner
	turn   WaiterID // of a waiter; 0 for a hold
	key    string   // in the keyspace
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

func (p *places) ShowQueue(name string, most int) (shown int) {
	s := (*State)(p)
	l := s.lock(name)
	if l == nil || l.shown || l.kind != KindLock {
		return 0
	}
	if shown = int(l.holds + l.waiting); shown > most {
		return shown
	}
	l = s.ownLock(l)
	l.shown = true
	l.holders.each(nil, func(g *grant) bool {
		s.addPlaceholder(l, g.holder(), 0, g.id)
		return true
	})
	s.walkQueue(&s.probe.outer, name, func(e *queueEntry) bool {
		if e.waiter.converts == 0 {
			s.addPlaceholder(l, e.waiter.holder, e.waiter.turn, 0)
		}
		return true
	})
	return shown
}

func (p *places) ShowHeld(name string) {
	s := (*State)(p)
	if l := s.lock(name); l != nil && l.kind == KindLock && !l.named && s.space.Pair(name) == nil {
		s.ownLock(l).named = true
		s.space.AddPlaceholder(name, "", p.Next())
	}
}

// needsPlaceholder tells whether a lock's queue is shown, and its holder has no key of its own there.
func (l *lock) needsPlaceholder(h *holder) bool {
	//fault:holder-hidden-from-etcd false
	return l.shown && (h.kind != holderKey || h.owner == l.name) // a key can be the name itself
}

// addPlaceholder makes the key of a waiter with this turn or, if that is 0, of a hold, unless it has one since it waited.
func (s *State) addPlaceholder(l *lock, h holder, turn WaiterID, id GrantID) {
	t := placeholder{name: l.name, holder: h, turn: turn}
	if !l.needsPlaceholder(&h) || s.placeholders.Has(&t) {
		return
	}
	if t.key = keyspace.PlaceholderKey(l.name, 'w', uint64(turn)); turn == 0 {
		t.key = keyspace.PlaceholderKey(l.name, 'g', uint64(id))
	}
	s.placeholders.ReplaceOrInsert(&t)
	label := ""
	if ss := s.session(h.session); ss != nil {
		label = ss.label
	}
	s.space.AddPlaceholder(t.key, label, (*places)(s).Next())
}

// movePlaceholder has a key stand for another hold, if there is one: a new key would be behind those who wait.
func (s *State) movePlaceholder(name string, of holder, turn WaiterID, to holder) {
	if t, had := s.placeholders.Delete(&placeholder{name: name, holder: of, turn: turn}); had {
		s.placeholders.ReplaceOrInsert(&placeholder{name: t.name, holder: to, key: t.key}) // name can be a part of an entry
	}
}

// keepPlaceholders is called before w is granted: its keys now stand for its holds. Where its owner holds
// the name already, that has a key, and w's is deleted with the wait; so is that of a name which is not among the granted ones.
func (s *State) keepPlaceholders(w *waiter, granted []LockSpec) {
	for i := range granted {
		if name := granted[i].Name; !s.placeholders.Has(&placeholder{name: name, holder: w.holder}) {
			s.movePlaceholder(name, w.holder, w.turn, w.holder)
		}
	}
}

// removePlaceholder deletes the key of a waiter or a hold, if it has one.
func (s *State) removePlaceholder(name string, h holder, turn WaiterID) {
	if t, had := s.placeholders.Delete(&placeholder{name: name, holder: h, turn: turn}); had {
		s.space.Remove(t.key, (*places)(s).Next())
	}
}

// endValue ends the hold of a key that gets another value. Its placeholder is that of the next hold: a new one would be behind those who wait.
func (s *State) endValue(g *grant, next holder) {
	s.movePlaceholder(g.name, g.holder(), 0, holder{next.session, next.kind, next.keptOwner()})
	s.endGrant(g, StatusOK)
}

// Keyspace is the keyspace, to be read only.
func (s *State) Keyspace() *keyspace.State { return s.space }
