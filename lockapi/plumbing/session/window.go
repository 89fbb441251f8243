package session

import "github.com/lockd-io/lockd/fsm/api"

// A window assigns a session's sequence numbers and maintains the mark: every command below the
// mark is settled, that is, finished, queued or abandoned. The state machine keeps one result per
// slot (the number modulo api.WindowSize), so a number is used only if the previous one in its slot
// is settled. A command without a response thus occupies one slot, and later numbers skip it.
//
// An agent's commands belong to identities. Each identity gets only a share of the slots, so that a
// client whose commands are slow, or are dropped as too expensive, leaves room for the others.
type window struct {
	next  api.Seq        // the next number, unless its slot is in use
	mark  api.Seq        // the lowest unsettled number
	inUse int            // occupied slots
	ring  []slot         // indexed by seq modulo its size, a power of two that grows on demand
	has   map[string]int // occupied slots per identity
}

// A slot is an unsettled number and its identity. The zero value is a free slot.
type slot struct {
	seq      api.Seq
	identity string
}

// newWindow returns a window whose first number is first.
func newWindow() window { return window{next: 1, mark: 1} }

// free returns how many slots are available if reserve slots must stay free.
func (w *window) free(reserve int) int { return max(0, api.WindowSize-reserve-w.inUse) }

// allows reports whether an identity is within its share: three times the number of free slots. The
// first identity that wants everything gets three quarters, the next three quarters of the rest,
// and nothing has to be taken back when more arrive. A session's own commands have no identity and
// no such limit.
func (w *window) allows(identity string, reserve int) bool {
	return identity == "" || w.has[identity] < 3*max(1, w.free(reserve))
}

// take returns the next number. A slot must be free.
func (w *window) take(identity string) api.Seq {
	for {
		u := w.at(w.next)
		switch {
		case u.seq == 0:
			*u = slot{w.next, identity}
			w.inUse++
			if identity != "" {
				if w.has == nil {
					w.has = make(map[string]int)
				}
				w.has[identity]++
			}
			w.next++
			return u.seq
		case (w.next-u.seq)%api.WindowSize == 0: // u occupies this number's slot
			w.next++
		default:
			w.grow()
		}
	}
}

// at returns the ring entry for a number.
func (w *window) at(seq api.Seq) *slot {
	if len(w.ring) == 0 {
		w.ring = make([]slot, 4)
	}
	return &w.ring[seq&api.Seq(len(w.ring)-1)]
}

func (w *window) grow() {
	old := w.ring
	w.ring = make([]slot, 2*len(old))
	for _, u := range old {
		if u.seq != 0 {
			*w.at(u.seq) = u
		}
	}
}

// settle records that the result of command seq is no longer needed. It is idempotent.
func (w *window) settle(seq api.Seq) {
	u := w.at(seq)
	if seq == 0 || u.seq != seq {
		return
	}
	if u.identity != "" {
		w.has[u.identity]--
		if w.has[u.identity] == 0 {
			delete(w.has, u.identity)
		}
	}
	*u = slot{}
	w.inUse--
	for w.mark < w.next && w.at(w.mark).seq != w.mark {
		w.mark++
	}
}
