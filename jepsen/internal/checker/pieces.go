package checker

import (
	"cmp"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// bounds limit a search.
type bounds struct {
	time      time.Duration
	pieceSize int // the most calls in a piece
	states    int // the most that it keeps in memory, apart from a few for each call
}

// boundsOf returns the bounds of a search with a time limit. A state takes about half a kilobyte.
func boundsOf(limit time.Duration) bounds {
	return bounds{time: limit, pieceSize: 1024, states: 1 << 21}
}

// statesPerCall is enough for a history that needs little backtracking, however long it is.
const statesPerCall = 4

// checkInPieces is porcupine.CheckOperations in memory that is proportional to the history. The
// result is Unknown if the search reaches one of its bounds.
//
// With each state, porcupine stores a bit for every operation, which makes its memory quadratic. So
// the history is cut into pieces, each of which ends with a cut: an instant that is allowed only if
// the later pieces are linearizable from the state at that instant. They also get the pending
// operations that have not taken effect by then, however old those are. So a cut assumes nothing:
// if it fails, porcupine backtracks and tries it with another state, as for any other operation.
func checkInPieces(m porcupine.Model, ops []porcupine.Operation, b bounds) porcupine.CheckResult {
	slices.SortStableFunc(ops, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	s := pieceSearch{
		model: m, ops: ops, ends: pieceEnds(ops, b.pieceSize), tried: make(map[uint64][]*handover),
		deadline: time.Now().Add(b.time), statesLeft: b.states + statesPerCall*len(ops),
	}
	switch ok := s.resume(&handover{state: m.Init()}); {
	case s.gaveUp:
		return porcupine.Unknown
	case ok:
		return porcupine.Ok
	}
	return porcupine.Illegal
}

// pieceEnds returns the index that follows each piece. It cuts where the fewest calls are pending,
// because the next piece might be searched once for each subset of them.
func pieceEnds(ops []porcupine.Operation, size int) (ends []int) {
	returns := make([]int64, len(ops))
	for i := range ops {
		returns[i] = ops[i].Return
	}
	slices.Sort(returns)
	pending := func(i int) int {
		returned, _ := slices.BinarySearch(returns, ops[i].Call)
		return i - returned
	}
	for begin := 0; len(ops)-begin > size; {
		end := begin + size
		for i := end - 1; i > begin+size/2; i-- {
			if pending(i) < pending(end) {
				end = i
			}
		}
		ends = append(ends, end)
		begin = end
	}
	return append(ends, len(ops))
}

// A pieceSearch is the state of checkInPieces. Porcupine starts a goroutine for each piece, but
// only the innermost one runs.
type pieceSearch struct {
	model      porcupine.Model
	ops        []porcupine.Operation  // by call time
	ends       []int                  // see pieceEnds
	tried      map[uint64][]*handover // by a hash
	deadline   time.Time
	statesLeft int
	gaveUp     bool
}

// A handover is all that a piece must know about the earlier ones.
type handover struct {
	piece   int
	state   any
	pending []int // indexes of the earlier operations that have yet to take effect
}

// A pieceState is immutable.
type pieceState struct {
	state any
	early []int // the operations that are pending at the cut, but have taken effect
	done  bool  // the later pieces have accounted for all other operations
}

// cut stands for the end of a piece among the indexes of its operations.
const cut = -1

// resume reports whether the rest of the history is linearizable, or the search has given up.
func (s *pieceSearch) resume(from *handover) bool {
	if s.wasTried(from) {
		return false // a success would have ended the search
	}
	piece, pending := s.pieceAfter(from)
	stored := 0
	defer func() { s.statesLeft += stored }()
	store := func(n int) {
		stored += n
		s.statesLeft -= n
	}
	return porcupine.CheckOperations(porcupine.Model{
		Init: func() any { return pieceState{state: from.state} },
		Step: func(state, input, _ any) (bool, any) {
			next, ok := s.step(state.(pieceState), input.(int), from.piece, pending)
			if ok {
				store(1)
			}
			return ok, next
		},
		Equal: func(x, y any) bool {
			a, b := x.(pieceState), y.(pieceState)
			known := a.done == b.done && s.model.Equal(a.state, b.state)
			if known {
				store(-1) // porcupine discards the new one
			}
			return known
		},
		Hash: func(state any) uint64 { return s.model.Hash(state.(pieceState).state) },
	}, piece)
}

func (s *pieceSearch) wasTried(h *handover) bool {
	hash := s.model.Hash(h.state) + uint64(h.piece)
	for _, i := range h.pending {
		hash = 31*hash + uint64(i)
	}
	for _, other := range s.tried[hash] {
		if other.piece == h.piece && slices.Equal(other.pending, h.pending) && s.model.Equal(other.state, h.state) {
			return true
		}
	}
	s.tried[hash] = append(s.tried[hash], h)
	s.statesLeft--
	return false
}

// pieceAfter returns the operations of a piece, whose inputs are indexes, and the sorted indexes of
// those that are pending at its cut.
func (s *pieceSearch) pieceAfter(from *handover) (piece []porcupine.Operation, pending []int) {
	begin, end := 0, s.ends[from.piece]
	if from.piece > 0 {
		begin = s.ends[from.piece-1]
	}
	indexes := slices.Clone(from.pending)
	for i := begin; i < end; i++ {
		indexes = append(indexes, i)
	}
	for _, i := range indexes {
		piece = append(piece, porcupine.Operation{Input: i, Call: s.ops[i].Call, Return: s.ops[i].Return})
	}
	if end == len(s.ops) {
		return piece, nil
	}
	at := s.ops[end].Call
	pending = slices.DeleteFunc(indexes, func(i int) bool { return s.ops[i].Return < at })
	return append(piece, porcupine.Operation{Input: cut, Call: at, Return: at}), pending
}

// step applies an operation, or the cut. To give up, it allows everything.
func (s *pieceSearch) step(now pieceState, i, piece int, pending []int) (next pieceState, ok bool) {
	if now.done {
		return now, true
	}
	s.gaveUp = s.gaveUp || s.statesLeft < 0 || time.Now().After(s.deadline)
	if s.gaveUp {
		now.done = true
		return now, true
	}
	if i == cut {
		pending = slices.DeleteFunc(slices.Clone(pending), func(i int) bool { return slices.Contains(now.early, i) })
		now.done = true
		return now, s.resume(&handover{piece + 1, now.state, pending})
	}
	ok, now.state = s.model.Step(now.state, s.ops[i].Input, nil)
	if _, isPending := slices.BinarySearch(pending, i); ok && isPending {
		now.early = append(slices.Clip(now.early), i)
	}
	return now, ok
}
