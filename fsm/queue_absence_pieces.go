package fsm

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// A session can have more waiters than one entry may take out of line, or put back. From
// api.LevelSkipsAll, they are updated in batches, and the rest is deferred (apply_steps.go).
//
// Meanwhile, the session's absent waiters are those from some seq on. The boundary moves down while
// the session is gone, and up otherwise, so the session can come and go at any point. Its earlier
// requests thus leave the line last and return first, and its later ones never overtake them.

// A presenceUpdate belongs to a session whose queues do not yet reflect that it is gone, or has
// returned. It is immutable.
type presenceUpdate struct {
	session    api.SessionID
	absentFrom api.Seq // its waiters with this seq or a higher one are absent
	// wakeFrom is where a return continues. That visits all waiters, since even those that stayed
	// in line could not be granted.
	wakeFrom api.Seq
	served   api.Index // the entry of its last batch
}

func presenceUpdateLess(a, b *presenceUpdate) bool { return a.session < b.session }

// presenceUpdateOf returns a session's unfinished update, or nil.
func (c *content) presenceUpdateOf(id api.SessionID) *presenceUpdate {
	if c.presenceUpdates.Len() == 0 {
		return nil
	}
	u, _ := c.presenceUpdates.Get(&presenceUpdate{session: id})
	return u
}

// updatePresence begins to update the queues of a session that has just gone, or returned.
func (s *State) updatePresence(id api.SessionID, wasGone bool) {
	if s.level < api.LevelSkipsAll {
		for _, w := range s.waitersOf(id) {
			s.updateQueues(w)
		}
		return
	}
	u := presenceUpdate{session: id, absentFrom: api.SeqMax + 1}
	if unfinished := s.presenceUpdateOf(id); unfinished != nil {
		u.absentFrom = unfinished.absentFrom
	} else if wasGone {
		u.absentFrom = 0
	}
	s.updateBatch(u)
}

// continuePresence continues the update that has waited longest, so that a client that keeps coming
// and going cannot starve another. There are few, since each began with more than a batch.
func (s *State) continuePresence() {
	var next *presenceUpdate
	for u := range s.presenceUpdates.Ascend {
		s.steps++
		if next == nil || u.served < next.served {
			next = u
		}
	}
	s.updateBatch(*next)
}

// updateBatch updates one batch of waiters, and records what remains.
func (s *State) updateBatch(u presenceUpdate) {
	var batch []*waiter
	var more bool
	if s.isGone(u.session) {
		batch, more = s.waitsBefore(u.session, u.absentFrom)
		if more {
			u.absentFrom = batch[0].seq
		}
	} else {
		batch, more = s.someWaits(s.parked, &waiter{request: request{sender: u.session, seq: u.wakeFrom}},
			func(w *waiter) bool { return w.sender == u.session })
		if more {
			u.wakeFrom = batch[len(batch)-1].seq + 1
			u.absentFrom = max(u.absentFrom, u.wakeFrom)
		}
	}
	if more {
		u.served = s.applied
		s.presenceUpdates.ReplaceOrInsert(&u)
	} else {
		s.presenceUpdates.Delete(&u)
	}
	for _, w := range batch {
		s.updateQueues(w)
	}
}

// waitsBefore returns the last batch of a session's waiters below a seq, in ascending order. more
// reports whether others precede them.
func (s *State) waitsBefore(id api.SessionID, end api.Seq) (batch []*waiter, more bool) {
	entries := 0
	ordered.DescendFrom(s.parked, &waiter{request: request{sender: id, seq: end}}, func(w *waiter) bool {
		if w.sender != id {
			return false
		}
		more = entries >= s.budget.waits
		if !more && w.seq < end {
			batch, entries = append(batch, w), entries+len(w.specs)
		}
		return !more
	})
	slices.Reverse(batch)
	return batch, more
}

func codePresenceUpdate(x *codec.Coder[[]byte], u *presenceUpdate) {
	codec.Number(x, &u.session)
	codec.Number(x, &u.absentFrom)
	codec.Number(x, &u.wakeFrom)
	codec.Number(x, &u.served)
}

func (s *State) loadPresenceUpdate(u *presenceUpdate) bool {
	_, twice := s.presenceUpdates.ReplaceOrInsert(u)
	return !twice
}

// presenceUpdate checks that an update has a session, and cannot leave a waiter absent that has
// returned.
func (c *checker) presenceUpdate(u *presenceUpdate) bool {
	if c.s.level < api.LevelSkipsAll || u.session == api.ReservedSession || !c.s.isKnown(u.session) ||
		u.absentFrom < u.wakeFrom {
		return c.broken("I5: the queues of session %d cannot be in the middle of an update", u.session)
	}
	return true
}
