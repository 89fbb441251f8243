package session

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// reservedNumbers is how many numbers of the window are reserved for urgent commands, so that
// releases and withdrawals do not wait for the answers to acquires, unless they alternate (canIssue).
const reservedNumbers = 128

// A rank is the priority of a command when the window is full.
type Priority uint8

const (
	Ordinary Priority = iota + 1
	Urgent
)

// A seqWaiter is a command that waits for a number. The identities take turns: a client of a node that sends
// thousands of commands at a time does not keep others waiting. A client that is no agent has one identity.
type seqWaiter struct {
	identity string
	ready    chan struct{} // closed when seq is set
	seq      fsm.Seq
}

// issue gives c the session's next number, and returns the time, which is before c is first
// sent. If c is the acquire a, its outcome may come from then on. issue waits while the
// window is full; an ordinary command also waits until lapsed grants are released. The
// error is ctx's or the cause of the session's end; then c has no number.
func (s *Session) issue(ctx context.Context, c *fsm.Command, a *acquiring, r Priority) (time.Duration, error) {
	s.mu.Lock()
	now := s.now()
	s.lapse(now)
	if err := s.issueError(r); err != nil {
		s.unlock()
		return 0, err
	}
	if queue := s.queueOf(r); !s.canIssueTo(c.Identity, r) {
		t := queue.Add(c.Identity, seqWaiter{identity: c.Identity, ready: make(chan struct{})})
		s.unlock()
		if err := s.awaitTurn(ctx, t, queue); err != nil {
			return 0, err
		}
		s.mu.Lock()
		now = s.now()
		s.stamp(c, t.Value.seq)
	} else {
		s.stamp(c, s.take(r, c.Identity))
	}
	if a != nil {
		if a.sent = now; c.Owner == "" {
			c.Owner = s.generatedOwner(c)
		}
		s.acquires[c.Seq] = a
		s.delegate = s.delegate || c.Behalf != fsm.BehalfSelf
	}
	s.unlock()
	return now, nil
}

// awaitTurn returns when t has got its number, or with an error when ctx or the session has
// ended; then t has left the queue.
func (s *Session) awaitTurn(ctx context.Context, t *wait.Turn[seqWaiter], queue *wait.Turns[seqWaiter]) error {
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
		s.settleSeq(t.Value.seq) // it came too late, and is not used
	} else {
		queue.Remove(t)
		s.issueWaiting() // urgent ones may have waited for it
	}
	s.unlock()
	return err
}

// issueAtOnce is issue for an urgent command; ok is false if it would have to wait.
func (s *Session) issueAtOnce(c *fsm.Command) (sent time.Duration, ok bool) {
	s.mu.Lock()
	defer s.unlock()
	return s.now(), s.stampUrgent(c)
}

// stampUrgent gives an urgent command its number, unless it would have to wait for one. mu is held.
func (s *Session) stampUrgent(c *fsm.Command) (ok bool) {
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

// reserve is how many numbers stay free when a command of this rank gets one.
func (r Priority) reserve() int {
	if r == Urgent {
		return 0
	}
	return reservedNumbers
}

// canIssue reports whether a command of this rank may get a number now. An urgent one may use the reserved
// numbers. But if ordinary ones wait and urgent ones never stop coming, as from a client that only sends
// releases, they alternate: otherwise no client could acquire anything.
func (s *Session) canIssue(r Priority) bool {
	if r == Urgent {
		return s.window.free(0) > 0 && (s.advance > 0 || s.lapsed > 0 || !s.ordinary.HasAny(s.allowed(Ordinary)))
	}
	return s.lapsed == 0 && s.window.free(reservedNumbers) > 0
}

// canIssueTo is canIssue for a new command of an identity, which does not overtake its earlier ones.
func (s *Session) canIssueTo(identity string, r Priority) bool {
	return !s.queueOf(r).Has(identity) && s.window.allows(identity, r.reserve()) && s.canIssue(r)
}

// allowed returns whether an identity may have another number for a command of this rank.
func (s *Session) allowed(r Priority) func(identity string) bool {
	return func(identity string) bool { return s.window.allows(identity, r.reserve()) }
}

// take gives a command of this rank and identity the next number.
func (s *Session) take(r Priority, identity string) fsm.Seq {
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

// issueWaiting gives numbers to waiting commands, as far as there are any.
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

// stamp sets the header of c. It does not change when c is sent again.
func (s *Session) stamp(c *fsm.Command, seq fsm.Seq) {
	c.Session, c.Incarnation, c.Seq = s.id, s.incarnation, seq
	c.Mark, c.Seen = s.window.mark, s.seen
}

// settleSeq records that the answer to the command seq is no longer needed.
func (s *Session) settleSeq(seq fsm.Seq) {
	s.window.settle(seq)
	s.issueWaiting()
}

// settleCommand settles a command that has a number and was not sent, or is given up: no copy of it has effect
// once the session's mark has passed it.
func (s *Session) settleCommand(c *fsm.Command) {
	s.mu.Lock()
	s.settleSeq(c.Seq)
	s.unlock()
}
