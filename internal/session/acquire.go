package session

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// An acquiring is an acquire in flight, until its final answer, or until it is withdrawn.
// session.mu guards its fields except cmd and pending.
type acquiring struct {
	cmd  fsm.Command
	want [1]fsm.LockSpec // cmd.Wants, if there is only one
	sent time.Duration
	// within are the grants under which the application acquires.
	within []fsm.GrantRef
	// pending, if not nil, is told when the acquire waits, and waits itself until the acquire
	// is withdrawn, however long that takes. It does not change.
	observer Observer

	keyed   bool // it is a flight of an Agent
	resumed bool // an earlier process has sent it
	parked  bool // it waits in the queue
	settled bool // it has its final answer

	abandoned bool
	uncertain bool // it was withdrawn, and nobody may have held the name that it waited for

	done   chan struct{} // closed when settled; nil if nobody waits for that
	grant  *Grant        // if it was granted to this session
	result *fsm.Result   // otherwise: it is large

	jobs      int           // pending commands that withdraw it
	withdrawn chan struct{} // closed when it has neither a hold nor a place
}

// jobDone records that one of the commands that withdraw a is answered.
func (a *acquiring) jobDone() {
	if a.jobs--; a.jobs == 0 {
		close(a.withdrawn)
	}
}

func newAcquiring(ctx context.Context, c *Client, q *Request, wait bool) *acquiring {
	a := &acquiring{cmd: fsm.Command{
		Op: fsm.OpAcquire, Specs: q.Specs, Owner: q.Owner, MaxHold: fsm.Duration(q.MaxHold), MinHold: fsm.Duration(q.MinHold),
		Wait: waitOf(ctx, wait),
	}, observer: q.Observer}
	a.nest(ctx, c, q.Owner != "")
	a.cmd.MaxWaiters, a.cmd.Need = uint32(q.MaxWaiters), uint32(q.Need)
	if q.Specs == nil {
		a.want[0] = q.Spec
		a.cmd.Specs = a.want[:]
	}
	return a
}

// waitOf is how long the machine has an acquire wait.
func waitOf(ctx context.Context, wait bool) fsm.Duration {
	if !wait {
		return 0
	}
	if end, ok := ctx.Deadline(); ok {
		// ctx ends first, since machine time is never ahead. This is for clients that
		// die before they can withdraw: then the machine removes their place.
		if left := max(fsm.Duration(time.Until(end)), 1); left <= fsm.WaitMax {
			return left
		}
	}
	return fsm.Forever
}

// acquire is Acquire within one session. On ErrSessionGone, try it with another.
func (s *Session) acquire(ctx context.Context, q *Request, wait bool) (*Grant, error) {
	if q.MaxHold != 0 {
		if err := checkMaxHold(q.MaxHold, s.ttl); err != nil {
			return nil, err
		}
	}
	a := newAcquiring(ctx, s.client, q, wait)
	g, err := s.send(ctx, a)
	if s.keptFrom(a, err) {
		err = fmt.Errorf("%w: its session has ended, and it may have been granted just before", backend.ErrUnknown)
	}
	return g, err
}

// send sends the acquire, and returns when it has ended.
func (s *Session) send(ctx context.Context, a *acquiring) (*Grant, error) {
	if g, err := s.ask(ctx, a, retryUnavailable); g != nil || err != nil {
		return g, err
	}
	if a.observer != nil {
		a.observer.Queued(&Waiting{session: s, acquiring: a})
	}
	return s.outcome(ctx, a)
}

// keptFrom tells whether an acquire of a session that has ended may have left a MinHold, for which the next one would wait in vain. It has not if the
// session ended within its TTL: the acquire would have renewed it.
func (s *Session) keptFrom(a *acquiring, err error) bool {
	return a.cmd.MinHold != 0 && errors.Is(err, backend.ErrSessionGone) && s.now()-a.sent >= s.ttl
}

// ask sends the acquire until it is answered. It returns neither a grant nor an error if the
// acquire waits, or its grant is not valid yet: see outcome.
func (s *Session) ask(ctx context.Context, a *acquiring, retry retryPolicy) (*Grant, error) {
	if _, err := s.issue(ctx, &a.cmd, a, Ordinary); err != nil {
		if ended := ctx.Err(); ended != nil && errors.Is(err, ended) {
			err = unsentError(ctx, err)
		}
		return nil, err
	}
	within, release := backend.Join(ctx, s.ctx)
	r, err := s.do(within, &a.cmd, retry)
	release()
	switch {
	case err == nil:
		return s.answered(a, r), nil
	case s.cause() != nil:
		return nil, s.cause()
	case a.keyed:
		return nil, s.giveUp(ctx, a, err)
	default:
		return nil, s.withdraw(ctx, a, err)
	}
}

// generatedOwner is unique among the acquires for the session: also among those of other
// incarnations, and of Agents.
func (s *Session) generatedOwner(c *fsm.Command) string {
	owner, by := append(make([]byte, 0, 48), backend.OwnerPrefix...), uint64(c.Incarnation)
	if c.Behalf != fsm.BehalfSelf {
		owner, by = append(owner, 'a'), uint64(c.Session)
	}
	owner = append(strconv.AppendUint(owner, by, 10), '.')
	return string(strconv.AppendUint(owner, uint64(c.Seq), 10))
}

// answered handles the answer to an acquire. It returns the grant if that is valid now.
func (s *Session) answered(a *acquiring, r fsm.Result) *Grant {
	s.mu.Lock()
	now := s.now()
	s.credit(a.sent, now, r)
	s.settle(a, r)
	g := a.grant
	if g != nil && (g.cause != nil || !s.hold(g, now)) {
		g = nil
	}
	s.unlock()
	s.endIfGone(r)
	return g
}

// settle handles an answer or an event about the acquire: it waits in the queue, or has
// ended; only the first end counts. mu is held.
func (s *Session) settle(a *acquiring, r fsm.Result) {
	if a.settled {
		return
	}
	if r.Status == fsm.StatusQueued {
		a.parked = true
		s.settleSeq(a.cmd.Seq)
		return
	}
	a.settled = true
	if r.Status == fsm.StatusOK {
		s.granted(a, r)
	}
	if a.grant == nil {
		final := r
		a.result = &final
	}
	delete(s.acquires, a.cmd.Seq)
	s.settleSeq(a.cmd.Seq)
	if a.done != nil {
		close(a.done)
	}
}

// granted adds the grant to the session, before events about it can come.
func (s *Session) granted(a *acquiring, r fsm.Result) {
	if a.abandoned {
		a.jobs++
		s.drop(drop{grant: r.Grant, part: a})
		return
	}
	if a.cmd.Behalf != fsm.BehalfSelf {
		return // the grant belongs to another session
	}
	g := newGrant(s, &a.cmd, r)
	g.within = a.within
	a.grant = g
	s.grants[g.id] = g
	switch early, lost := s.lostEarly[g.id]; {
	case lost:
		s.finish(g, early.cause)
	case s.over != nil:
		s.finish(g, s.over)
	case s.closing:
		s.finish(g, backend.ErrClosed)
	}
}

// outcome waits until the acquire has ended and its grant is valid.
func (s *Session) outcome(ctx context.Context, a *acquiring) (*Grant, error) {
	asked := time.Duration(-1) // when a renewal was first asked for
	for {
		s.mu.Lock()
		switch {
		case s.over != nil:
			s.unlock()
			return nil, s.cause()
		case a.settled && a.grant == nil:
			s.unlock()
			return nil, refused(a)
		case a.settled && a.grant.cause != nil:
			s.unlock()
			return nil, a.grant.cause
		}
		var wait <-chan struct{}
		if a.settled {
			now := s.now()
			if s.hold(a.grant, now) {
				s.unlock()
				return a.grant, nil
			}
			if asked < 0 {
				asked = now
			}
			if s.deadlinePassed(a.grant, now, asked) {
				s.finish(a.grant, fmt.Errorf("%w: its max hold had passed before the answer came", backend.ErrLost))
				s.drop(drop{grant: a.grant.id})
				s.unlock()
				return nil, a.grant.cause
			}
			if s.credited == nil {
				s.credited = make(chan struct{})
			}
			wait = s.credited
			s.renewals.wanted = true
		} else {
			if a.done == nil {
				a.done = make(chan struct{})
			}
			wait = a.done
		}
		s.unlock()
		if asked >= 0 {
			s.wakeRenewals()
		}
		select {
		case <-wait:
		case <-s.ctx.Done():
		case <-ctx.Done():
			return nil, s.withdraw(ctx, a, backend.ErrUnknown)
		}
	}
}

// refused is the error of an acquire that ended without a grant.
func refused(a *acquiring) error {
	err := backend.Refusal(a.cmd.Specs, *a.result)
	if a.result.Status == fsm.StatusTimeout || a.result.Status == fsm.StatusUnconfirmed && a.cmd.Wait != 0 {
		return fmt.Errorf("%w: %w", err, context.DeadlineExceeded)
	}
	if err == nil {
		err = backend.ErrUnknown // a status that no acquire ends with
	}
	return err
}
