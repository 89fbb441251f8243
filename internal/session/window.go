package session

import "github.com/lockd-io/lockd/fsm"

// A window numbers a session's commands, and has the mark: all commands below it are settled, that is answered,
// parked or abandoned. A number is used only when the last one in its slot (modulo fsm.WindowSize) is settled,
// because the state machine keeps one answer for each slot. So an unanswered command takes one slot, and the
// others' numbers pass it.
//
// An Agent's commands belong to identities. Each may have only a part of the slots, so that a client whose
// commands take long, or are dropped because they cost too much, leaves some to the others.
type window struct {
	next  fsm.Seq        // the next number, unless its slot is in use
	mark  fsm.Seq        // the lowest that is not settled
	inUse int            // slots
	ring  []use          // by seq modulo its size: a power of two, which grows with the numbers that are not settled
	has   map[string]int // how many of them each identity has
}

// A use is a number that is not settled, and the identity that has it. The zero value is none.
type use struct {
	seq      fsm.Seq
	identity string
}

// newWindow starts with the number first.
func newWindow(first fsm.Seq) window { return window{next: first, mark: first} }

// free is how many numbers there are if reserve numbers must stay free.
func (w *window) free(reserve int) int { return max(0, fsm.WindowSize-reserve-w.inUse) }

// allows reports whether an identity may have another number as far as its part of the slots is concerned: it may
// have three times as many as stay free. So the first one that wants all gets three quarters, the next one three
// quarters of the rest, and nothing needs to be taken back when others come. A session's own commands have no
// identity, and no such limit.
func (w *window) allows(identity string, reserve int) bool {
	return identity == "" || w.has[identity] < 3*max(1, w.free(reserve))
}

// take returns the next number. One must be free.
func (w *window) take(identity string) fsm.Seq {
	for {
		u := w.at(w.next)
		switch {
		case u.seq == 0:
			*u = use{w.next, identity}
			w.inUse++
			if identity != "" {
				if w.has == nil {
					w.has = make(map[string]int)
				}
				w.has[identity]++
			}
			w.next++
			return u.seq
		case (w.next-u.seq)%fsm.WindowSize == 0: // it has the slot
			w.next++
		default:
			w.grow()
		}
	}
}

// at is the place of a number in the ring.
func (w *window) at(seq fsm.Seq) *use {
	if len(w.ring) == 0 {
		w.ring = make([]use, 4)
	}
	return &w.ring[seq&fsm.Seq(len(w.ring)-1)]
}

func (w *window) grow() {
	old := w.ring
	w.ring = make([]use, 2*len(old))
	for _, u := range old {
		if u.seq != 0 {
			*w.at(u.seq) = u
		}
	}
}

// settle records that the answer to the command seq is no longer needed. It may be called
// more than once.
func (w *window) settle(seq fsm.Seq) {
	u := w.at(seq)
	if seq == 0 || u.seq != seq {
		return
	}
	if u.identity != "" {
		if w.has[u.identity]--; w.has[u.identity] == 0 {
			delete(w.has, u.identity)
		}
	}
	*u = use{}
	w.inUse--
	for w.mark < w.next && w.at(w.mark).seq != w.mark {
		w.mark++
	}
}
