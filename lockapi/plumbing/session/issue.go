package session

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// reservedNumbers is how many slots of the window are reserved for urgent commands, so that
// releases and withdrawals do not wait behind acquires (but see canIssue).
const reservedNumbers = 128

// A Priority decides which command gets the next sequence number when the window is full. Releases
// and withdrawals are Urgent.
type Priority uint8

const (
	Ordinary Priority = iota + 1
	Urgent
)

// A seqWaiter is a command that waits for a sequence number. Identities are served round-robin, so
// one client that floods a node does not delay the others. An application's own commands all have
// the empty identity.
type seqWaiter struct {
	identity string
	ready    chan struct{} // closed when seq is set
	seq      api.Seq
}

// issue assigns c the next sequence number, and returns a time before c is first sent. If c is the
// command of a, its result can arrive from then on. issue waits while the window is full, and an
// ordinary command also waits for the releases of expired grants. On error, which is ctx's or the
// cause of the session's end, c has no number.
func (s *Session) issue(ctx context.Context, c *api.Command, a *pendingAcquire, r Priority) (time.Duration, error) {
	s.mu.Lock()
	now := s.now()
	s.expire(now)
	if err := s.issueError(r); err != nil {
		s.unlock()
		return 0, err
	}
	if queue := s.queueOf(r); !s.canIssueTo(c.Identity, r) {
		t := queue.Add(c.Identity, seqWaiter{identity: c.Identity, ready: make(chan struct{})})
		s.unlock()
		if err := s.awaitSeq(ctx, t, queue); err != nil {
			return 0, err
		}
		s.mu.Lock()
		now = s.now()
		s.stamp(c, t.Value.seq)
	} else {
		s.stamp(c, s.take(r, c.Identity))
	}
	if a != nil {
		a.sent = now
		if c.Owner == "" {
			c.Owner = s.generatedOwner(c)
		}
		if a.who != "" || a.why != "" {
			c.Owner = admin.NotedOwner(c.Owner, a.who, a.why)
		}
		if a.awaitsResponse {
			c.Salt = saltOf(now)
		}
		s.acquires[c.Seq] = a
		a.within.markEnclosing(s)
	}
	s.unlock()
	return now, nil
}

// awaitSeq waits until t has a sequence number. If ctx or the session ends first, it removes t from
// the queue and returns an error.
func (s *Session) awaitSeq(ctx context.Context, t *wait.Turn[seqWaiter], queue *wait.Turns[seqWaiter]) error {
	var err error
	select {
	case <-t.Value.ready:
		return nil
	case <-ctx.Done():
		err = ctx.Err()
	case <-s.ctx.Done():
		err = s.cause()
	}
	s.mu.Lock()
	if t.Value.seq != 0 {
		s.settleSeq(t.Value.seq) // assigned too late; never used
	} else {
		queue.Remove(t)
		s.issueWaiting() // urgent commands might have been waiting behind it
	}
	s.unlock()
	return err
}

// tryIssue is issue for an urgent command, but returns false instead of waiting.
func (s *Session) tryIssue(c *api.Command) (sent time.Duration, ok bool) {
	s.mu.Lock()
	defer s.unlock()
	return s.now(), s.stampUrgent(c)
}

// stampUrgent numbers an urgent command unless it would have to wait. mu must be held.
func (s *Session) stampUrgent(c *api.Command) (ok bool) {
	if s.over != nil || !s.canIssueTo(c.Identity, Urgent) {
		return false
	}
	s.stamp(c, s.take(Urgent, c.Identity))
	return true
}

func (s *Session) issueError(r Priority) error {
	if s.over == nil && s.closing && r == Ordinary {
		return backend.ErrClosed
	}
	return s.over
}

func (s *Session) queueOf(r Priority) *wait.Turns[seqWaiter] {
	if r == Urgent {
		return &s.urgent
	}
	return &s.ordinary
}

// reserve returns how many slots a command of this priority must leave free.
func (r Priority) reserve() int {
	if r == Urgent {
		return 0
	}
	return reservedNumbers
}

// canIssue reports whether a command of this priority can get a number now. Urgent commands can use
// the reserved slots. But if ordinary commands wait while urgent ones keep arriving, as from a
// client that only sends releases, the two alternate: otherwise no client could acquire anything.
func (s *Session) canIssue(r Priority) bool {
	if r == Urgent {
		return s.window.free(0) > 0 && (s.advance > 0 || s.expired > 0 || !s.ordinary.HasAny(s.allowed(Ordinary)))
	}
	return s.expired == 0 && s.window.free(reservedNumbers) > 0
}

// canIssueTo is canIssue for a new command, which must not overtake its identity's earlier ones.
func (s *Session) canIssueTo(identity string, r Priority) bool {
	return !s.queueOf(r).Has(identity) && s.window.allows(identity, r.reserve()) && s.canIssue(r)
}

// allowed returns a predicate: can an identity have another slot at this priority?
func (s *Session) allowed(r Priority) func(identity string) bool {
	return func(identity string) bool { return s.window.allows(identity, r.reserve()) }
}

// take returns the next sequence number for a command of this priority and identity.
func (s *Session) take(r Priority, identity string) api.Seq {
	switch {
	case !s.ordinary.HasAny(s.allowed(Ordinary)):
		s.advance = reservedNumbers
	case r == Urgent:
		s.advance = max(s.advance-1, 0)
	default:
		s.advance = min(s.advance+1, reservedNumbers)
	}
	return s.window.take(identity)
}

// issueWaiting numbers waiting commands for as long as slots are free.
func (s *Session) issueWaiting() {
	if s.ordinary.IsEmpty() && s.urgent.IsEmpty() {
		return
	}
	for _, r := range [...]Priority{Ordinary, Urgent} {
		for s.canIssue(r) {
			t := s.queueOf(r).Next(s.allowed(r))
			if t == nil {
				break
			}
			t.Value.seq = s.take(r, t.Value.identity)
			close(t.Value.ready)
		}
	}
}

// stamp sets c's header, which stays the same for every retry.
func (s *Session) stamp(c *api.Command, seq api.Seq) {
	c.Session = s.id
	c.Seq = seq
	c.Mark, c.Seen = s.window.mark, s.seen
}

// settleSeq records that the result of command seq is no longer needed.
func (s *Session) settleSeq(seq api.Seq) {
	s.window.settle(seq)
	s.issueWaiting()
}

// settleCommand settles a numbered command that was not sent or has been given up. No duplicate of
// it takes effect once the session's mark has passed it.
func (s *Session) settleCommand(c *api.Command) {
	s.mu.Lock()
	s.settleSeq(c.Seq)
	s.unlock()
}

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
