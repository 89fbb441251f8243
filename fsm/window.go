package fsm

import (
	"cmp"
	"math"
	"slices"

	"github.com/lockd-io/lockd/fsm/quota"
)

// An answer is the answer to a command, kept until the client's mark passes it.
type answer struct {
	seq    Seq
	hash   uint64 // of the command; hashBurnt matches any
	result Result
}

// hashBurnt marks a seq that was abandoned before its command arrived: any command with
// that seq gets StatusAbandoned.
const hashBurnt = 0

// A window has WindowSize slots. A command's slot is its seq modulo WindowSize, and a client uses a slot again once it
// needs nothing more of the command that had it. So a slot has one answer, and a command without an answer delays no
// other: the seq of later ones may be any number higher.
//
// It is a ring, indexed by seq modulo its size, which grows with the number of answers. Answers below the mark are
// overwritten later, so that moving the mark costs nothing.
//
// The ring consists of pieces: after a View, only the pieces that change are copied. A full window
// has 170 KB, and an entry can have commands of thousands of sessions.
type window struct {
	pieces [][]answer // the size of the ring is a power of two, at most WindowSize
	own    uint64     // the pieces that are in no View, one bit each
}

// pieceSize is the number of answers in each piece, unless the ring is smaller.
const pieceSize = WindowSize / 64

func (w window) clone() window { return window{pieces: slices.Clone(w.pieces)} }

func (w *window) size() int {
	if len(w.pieces) == 0 {
		return 0
	}
	return len(w.pieces) * len(w.pieces[0])
}

// at is the place of the answer with this seq, and the piece that has it. The ring must not be empty.
func (w *window) at(seq Seq) (a *answer, piece int) {
	i := int(seq & Seq(w.size()-1))
	return &w.pieces[i/pieceSize][i%pieceSize], i / pieceSize
}

func (w *window) get(seq Seq) *answer {
	if a := w.latest(seq); a != nil && a.seq == seq {
		return a
	}
	return nil
}

// latest is the answer in the slot of seq, or nil.
func (w *window) latest(seq Seq) *answer {
	if len(w.pieces) == 0 {
		return nil
	}
	if a, _ := w.at(seq); a.seq > 0 && sameSlot(a.seq, seq) {
		return a
	}
	return nil
}

func sameSlot(a, b Seq) bool { return (a-b)%WindowSize == 0 }

// isSettled reports whether the client needs nothing more of the command seq: its mark has passed it, or a later
// command has its slot.
func (ss *session) isSettled(seq Seq) bool {
	later := ss.window.latest(seq)
	return seq < ss.mark || later != nil && later.seq > seq
}

// put stores a, which must not be settled, in place of an earlier answer in its slot. It grows the ring while the
// answer of another slot that is still needed is in a's place.
func (w *window) put(a answer, mark Seq) {
	if len(w.pieces) == 0 {
		*w = newWindow(2)
	}
	for {
		old, piece := w.at(a.seq)
		if old.seq < mark || sameSlot(old.seq, a.seq) {
			if w.own&(1<<piece) == 0 {
				w.pieces[piece] = slices.Clone(w.pieces[piece])
				w.own |= 1 << piece
				old, _ = w.at(a.seq)
			}
			*old = a
			return
		}
		w.grow(mark)
	}
}

// answersFree is how many places for answers belong to a session. Its identity is charged for more.
const answersFree = 8

func (w *window) charged() int { return max(0, w.size()-answersFree) }

// keep stores an answer that is not settled. If that makes the ring larger, the identity is charged
// for the new places, and each of them costs a step: one command can add a thousand.
func (s *State) keep(ss *session, a answer) {
	charged := ss.window.charged()
	ss.window.put(a, ss.mark)
	added := ss.window.charged() - charged
	s.quotas.Add(ss.identity, quota.Responses, added)
	s.steps += added
}

// forget replaces the window by one for the answers that are still needed.
func (s *State) forget(ss *session) {
	kept := ss.window.kept(ss.mark)
	s.quotas.Add(ss.identity, quota.Responses, -ss.window.charged())
	ss.window = window{}
	for _, a := range kept {
		s.keep(ss, a)
	}
}

// newWindow returns a window with space for this number of answers, a power of two.
func newWindow(size int) window {
	ring, w := make([]answer, size), window{own: math.MaxUint64}
	for ; len(ring) > pieceSize; ring = ring[pieceSize:] {
		w.pieces = append(w.pieces, ring[:pieceSize:pieceSize])
	}
	w.pieces = append(w.pieces, ring)
	return w
}

func (w *window) grow(mark Seq) {
	old := w.pieces
	*w = newWindow(2 * w.size())
	for _, piece := range old {
		for _, a := range piece {
			if a.seq >= mark {
				to, _ := w.at(a.seq)
				*to = a
			}
		}
	}
}

// kept lists the answers at and above mark, in order.
func (w *window) kept(mark Seq) []answer {
	var all []answer
	for _, piece := range w.pieces {
		for _, a := range piece {
			if a.seq >= mark && a.seq > 0 {
				all = append(all, a)
			}
		}
	}
	slices.SortFunc(all, func(a, b answer) int { return cmp.Compare(a.seq, b.seq) })
	return all
}

// known finds the answer to an earlier command of a session: the one that is kept, that the acquire still
// waits, or how its wait has ended.
func (s *State) known(ss *session, seq Seq) (answer, bool) {
	if seq > ss.lastSeq {
		return answer{}, false
	}
	if w := s.waiter(ss.id, seq); w != nil { // the window only has its first answer
		return answer{seq, w.hash, s.queuedAgain(w)}, true
	}
	//fault:retry-executes-again false
	if a := ss.window.get(seq); a != nil && seq >= ss.mark {
		return *a, true
	}
	if e := s.endOfWait(ss, seq); e != nil {
		return answer{seq, hashBurnt, e.result}, true
	}
	return answer{}, false
}

// earlierAnswer finds the earlier answer to c, or the reason why c must not be executed.
func (s *State) earlierAnswer(ss *session, c *Command, hash uint64) (Result, bool) {
	switch a, found := s.known(ss, c.Seq); {
	case found && a.hash != hash && a.hash != hashBurnt:
		return Result{Status: StatusSeqReused}, true
	case !found && ss.isSettled(c.Seq):
		return Result{Status: StatusOldSeq, At: s.now, Index: s.applied}, true
	default:
		return a.result, found
	}
}
