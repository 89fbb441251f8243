package fsm

import (
	"cmp"
	"math"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// doc.go describes the window, under "Exactly-once execution".
//
// # Safety
//
// Invariant: a session's command executes at most once for each seq.
//
// Assumptions:
//
//   - A response is dropped only once its seq is settled, even if the ring grows or shrinks.
//     Enforced by [window.put] and [window.kept].
//   - A settled seq never executes, and a wait outlives its slot. Enforced by
//     [State.earlierResponse].
//   - A client settles a seq only when it no longer needs the response. Enforced by
//     lockapi/plumbing/session/issue.go.

// A storedResponse is a command's result, kept until the client's mark passes it.
type storedResponse struct {
	seq    api.Seq
	hash   uint64 // of the command; hashAbandoned matches any
	result api.Result
}

// hashAbandoned marks a seq that was abandoned before its command arrived. Any command with that
// seq gets StatusAbandoned.
const hashAbandoned = 0

// A window stores a session's responses in a ring, indexed by seq modulo its size, that grows on
// demand. Responses below the mark are overwritten lazily, so advancing the mark is free.
//
// The ring is split into pieces, so that only the modified ones are copied after a View. A full
// window takes 170 KB, and an entry can touch thousands of sessions.
type window struct {
	pieces [][]storedResponse // the ring's size is a power of two, at most WindowSize
	own    uint64             // a bit for each piece that is not in a View
	vacant int                // the ring's size while it has no pieces: see vacate
}

// pieceSize is the number of responses per piece, unless the ring is smaller.
const pieceSize = api.WindowSize / 64

func (w window) clone() window { return window{pieces: slices.Clone(w.pieces), vacant: w.vacant} }

func (w *window) size() int {
	if len(w.pieces) == 0 {
		return w.vacant
	}
	return len(w.pieces) * len(w.pieces[0])
}

// vacate frees a ring whose responses are all below the mark. Its size stays, because snapshots
// record it.
func (w *window) vacate() { *w = window{vacant: w.size()} }

// at returns the ring element for seq, and the index of its piece. The ring must not be empty.
func (w *window) at(seq api.Seq) (a *storedResponse, piece int) {
	i := int(seq & api.Seq(w.size()-1))
	return &w.pieces[i/pieceSize][i%pieceSize], i / pieceSize
}

func (w *window) get(seq api.Seq) *storedResponse {
	if a := w.latest(seq); a != nil && a.seq == seq {
		return a
	}
	return nil
}

// latest returns the response in seq's slot, or nil.
func (w *window) latest(seq api.Seq) *storedResponse {
	if len(w.pieces) == 0 {
		return nil
	}
	if a, _ := w.at(seq); a.seq > 0 && sameSlot(a.seq, seq) {
		return a
	}
	return nil
}

func sameSlot(a, b api.Seq) bool { return (a-b)%api.WindowSize == 0 }

// isSettled reports whether the client is done with command seq: the mark has passed it, or a later
// command has taken its slot.
func (ss *session) isSettled(seq api.Seq) bool {
	later := ss.window.latest(seq)
	return seq < ss.mark || later != nil && later.seq > seq
}

// put stores a, which must not be settled, replacing any earlier response in its slot. It grows the
// ring until a no longer collides with another slot's live response.
func (w *window) put(a *storedResponse, mark api.Seq) {
	if len(w.pieces) == 0 {
		*w = newWindow(max(2, w.vacant))
	}
	for {
		old, piece := w.at(a.seq)
		if old.seq < mark || sameSlot(old.seq, a.seq) {
			if w.own&(1<<piece) == 0 {
				w.pieces[piece] = slices.Clone(w.pieces[piece])
				w.own |= 1 << piece
				old, _ = w.at(a.seq)
			}
			*old = *a
			return
		}
		w.grow(mark)
	}
}

// freeSlots is how many window slots a session gets for free. Its identity is charged for the rest.
const freeSlots = 8

func (w *window) charged() int { return max(0, w.size()-freeSlots) }

// keep stores an unsettled response. If the ring grows, the identity is charged for the new slots,
// and each costs a step, since one command can add a thousand.
func (s *State) keep(ss *session, a *storedResponse) {
	charged := ss.window.charged()
	ss.window.put(a, ss.mark)
	added := ss.window.charged() - charged
	s.quotas.Add(ss.identity, quota.Responses, added)
	s.steps += added
}

// forget shrinks the window to the responses that are still needed.
func (s *State) forget(ss *session) {
	kept := ss.window.kept(ss.mark)
	s.quotas.Add(ss.identity, quota.Responses, -ss.window.charged())
	ss.window = window{}
	for _, a := range kept {
		s.keep(ss, &a)
	}
}

// newWindow returns a window with room for size responses. size must be a power of two.
func newWindow(size int) window {
	ring, w := make([]storedResponse, size), window{own: math.MaxUint64}
	for ; len(ring) > pieceSize; ring = ring[pieceSize:] {
		w.pieces = append(w.pieces, ring[:pieceSize:pieceSize])
	}
	w.pieces = append(w.pieces, ring)
	return w
}

func (w *window) grow(mark api.Seq) {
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

// kept returns the responses at or above mark, in order.
func (w *window) kept(mark api.Seq) []storedResponse {
	var all []storedResponse
	for _, piece := range w.pieces {
		for _, a := range piece {
			if a.seq >= mark && a.seq > 0 {
				all = append(all, a)
			}
		}
	}
	slices.SortFunc(all, func(a, b storedResponse) int { return cmp.Compare(a.seq, b.seq) })
	return all
}

// known finds the response to a session's earlier command: that it is still waiting, its stored
// result, or how its wait ended.
func (s *State) known(ss *session, seq api.Seq) (storedResponse, bool) {
	if seq > ss.lastSeq {
		return storedResponse{}, false
	}
	if w := s.waiter(ss.id, seq); w != nil { // the window has only its initial position
		return storedResponse{seq, w.hash, s.queuedAgain(w)}, true
	}
	//fault:retry-executes-again false
	if a := ss.window.get(seq); a != nil && seq >= ss.mark {
		return *a, true
	}
	if e := s.endOfWait(ss, seq); e != nil {
		return storedResponse{seq, hashAbandoned, e.result}, true
	}
	return storedResponse{}, false
}

// earlierResponse returns the earlier response to c, or the reason why c must not execute.
func (s *State) earlierResponse(ss *session, c *api.Command, hash uint64) (api.Result, bool) {
	switch a, found := s.known(ss, c.Seq); {
	case found && a.hash != hash && a.hash != hashAbandoned:
		return api.Result{Status: api.StatusSeqReused}, true
	case !found && ss.isSettled(c.Seq),
		// An event has no hash to compare, so its grant might be for a copy of the sender.
		a.hash == hashAbandoned && c.Salt != 0 && ss.isSettled(c.Seq):
		return api.Result{Status: api.StatusOldSeq, At: s.now, Index: s.applied}, true
	default:
		return a.result, found
	}
}

// A client can retry or abandon any of its earlier acquires. Finding that acquire's effect means
// scanning the session's grants and events. There can be 65,536 of each, and thousands of such
// commands in an entry, so the first one builds an index that lasts for the entry.

// A seqIndex maps an acquire's seq to its grant and event, for one session.
type seqIndex struct {
	// grants is nil until it is needed. Every command that another has overtaken needs only events,
	// and a session that releases many locks at a time sends thousands of those.
	grants map[api.Seq]api.GrantID
	events map[api.Seq]api.EventID
}

// seqIndexOf returns a session's index, or nil if a scan is faster.
func (s *State) seqIndexOf(ss *session) *seqIndex {
	n, size := s.seqIndexes[ss.id], int(ss.grants)+len(ss.events)
	if n != nil {
		return n
	}
	if size > standardSteps.scan { // charge the same under a test's limits
		s.steps += size
	}
	if size <= s.budget.scan {
		return nil
	}
	n = &seqIndex{events: make(map[api.Seq]api.EventID)}
	for _, e := range ss.events {
		if e.kind == api.OutcomeGranted {
			n.events[e.seq] = e.id
		}
	}
	s.seqIndexes[ss.id] = n
	return n
}

// indexGrant adds a new grant to its session's index, if there is one.
func (s *State) indexGrant(g *grant) {
	if len(s.seqIndexes) > 0 && s.seqIndexes[g.session] != nil && s.seqIndexes[g.session].grants != nil {
		s.seqIndexes[g.session].grants[g.seq] = g.id
	}
}

// endOfWait returns the unacknowledged event that ended a wait, or nil.
func (s *State) endOfWait(ss *session, seq api.Seq) *event {
	if n := s.seqIndexOf(ss); n != nil {
		id, found := n.events[seq]
		if !found || len(ss.events) == 0 || id < ss.events[0].id {
			return nil
		}
		return ss.events[id-ss.events[0].id] // events have no gaps (I9)
	}
	for _, e := range ss.events {
		if e.kind == api.OutcomeGranted && e.seq == seq {
			return e
		}
	}
	return nil
}

// grantOfSeq returns the grant of the session's acquire with this seq, or nil.
func (s *State) grantOfSeq(ss *session, seq api.Seq) *grant {
	if n := s.seqIndexOf(ss); n != nil {
		if n.grants == nil {
			n.grants = make(map[api.Seq]api.GrantID, ss.grants)
			for _, g := range s.grantsOf(ss.id) {
				n.grants[g.seq] = g.id
			}
		}
		if g := s.grant(ss.id, n.grants[seq]); g != nil && g.seq == seq {
			return g
		}
		return nil
	}
	for _, g := range s.grantsOf(ss.id) {
		if g.seq == seq {
			return s.grant(ss.id, g.id) // costs as many steps as with the index
		}
	}
	return nil
}
