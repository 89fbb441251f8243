package session

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// An earlyLoss is the loss of a grant that the client does not know yet.
type earlyLoss struct {
	cause error
	event fsm.EventID // that of the loss
	next  fsm.Seq     // acquires from this one on were sent later
}

// attach retries until it is attached to the session's events. An error is final.
func (s *Session) attach() (<-chan fsm.Outcome, error) {
	for n := 0; ; n++ {
		events, err := s.attachOnce()
		switch {
		case err == nil:
			return events, nil
		case s.ctx.Err() != nil:
			return nil, s.cause()
		case final(err), s.isShutOut(err):
			return nil, err
		}
		if !wait.For(s.ctx, nil, min(backend.PauseAfter(err, n), s.ttl/renewShare)) {
			return nil, s.cause()
		}
	}
}

// attachOnce gives up after a third of the TTL: the node may be stuck.
func (s *Session) attachOnce() (<-chan fsm.Outcome, error) {
	s.mu.Lock()
	s.renewals.last++
	a := backend.Attachment{
		Session: s.id, Incarnation: s.incarnation, Renewal: s.renewals.last,
		Seen: s.seen, Secret: s.secret,
	}
	s.unlock()
	ctx, cancel := context.WithCancel(s.ctx)
	limit := time.AfterFunc(s.ttl/renewShare, cancel)
	events, err := s.backend.Attach(ctx, a)
	if !limit.Stop() && err == nil {
		err = fmt.Errorf("%w: the attach took too long", backend.ErrUnknown)
	}
	if err != nil {
		cancel()
		return nil, err
	}
	return events, nil
}

// final tells whether a retry is useless.
func final(err error) bool {
	for _, kind := range [...]error{backend.ErrSessionGone, backend.ErrFenced, backend.ErrDenied, backend.ErrClosed, backend.ErrInvalid, backend.ErrLimit, backend.ErrUnsupported} {
		if errors.Is(err, kind) {
			return true
		}
	}
	return false
}

// listen handles events until the session ends.
func (s *Session) listen(events <-chan fsm.Outcome) {
	for n := 0; ; n++ {
		for o := range events {
			n = 0
			s.handleEvent(&o)
			if n := len(events); n > 0 && n+2 >= cap(events) { // one place may be reserved for the end of the session
				s.wantRenewal() // events may have been dropped
			}
		}
		if !wait.For(s.ctx, nil, backend.PauseAfter(nil, n)) {
			return
		}
		var err error
		if events, err = s.attach(); err != nil {
			s.end(err)
			return
		}
	}
}

// handleEvent handles one event. Events may come twice or out of order; each counts once.
func (s *Session) handleEvent(o *fsm.Outcome) {
	if o.Key.Session != s.number() || o.Key.Incarnation != s.incarnation {
		return
	}
	if o.Kind == fsm.OutcomeEnded {
		err := backend.ErrorOf(o.Result)
		if err == nil { // this session has closed itself
			err = backend.ErrSessionGone
		}
		s.end(err)
		return
	}
	s.mu.Lock()
	fresh, gap := s.note(o.Event)
	if fresh && s.over == nil {
		switch o.Kind {
		case fsm.OutcomeGranted:
			s.handleGranted(o)
		case fsm.OutcomeLoss:
			s.handleLoss(o)
		}
	}
	s.unlock()
	if gap {
		s.wantRenewal()
	}
}

// note records an event. It tells whether the event is new, and whether an earlier one is
// missing.
func (s *Session) note(e fsm.EventID) (fresh, gap bool) {
	if _, again := s.ahead[e]; again || e <= s.seen {
		return false, false
	}
	if e != s.seen+1 {
		s.ahead[e] = struct{}{}
		return true, true
	}
	for s.seen = e; len(s.ahead) > 0; s.seen++ {
		if _, heard := s.ahead[s.seen+1]; !heard {
			break
		}
		delete(s.ahead, s.seen+1)
	}
	return true, len(s.ahead) > 0
}

// handleGranted handles the end of a waiting acquire.
//
// A grant without an acquire is released. The machine should have done so with the abandon;
// this makes sure that the lock is not held until the session ends.
//
// There are two exceptions. One is a grant that is held already, because of an answer. The
// other is a grant from before the session was resumed: it was found then, or has ended, or
// this version does not know its kind.
func (s *Session) handleGranted(o *fsm.Outcome) {
	if a := s.acquires[o.Key.Seq]; a != nil {
		s.settle(a, o.Result)
		return
	}
	if o.Result.Index <= s.foundAt {
		return
	}
	if o.Result.Status == fsm.StatusOK && s.grants[o.Result.Grant] == nil && !s.delegate {
		s.drop(drop{grant: o.Result.Grant})
	}
}

func (s *Session) handleLoss(o *fsm.Outcome) {
	why := "an operator released it, or the service has lost it"
	if o.Result.Status == fsm.StatusMaxHold {
		why = "its max hold has passed"
	}
	cause := fmt.Errorf("%w: %s", backend.ErrLost, why)
	if g := s.grants[o.Result.Grant]; g != nil {
		s.finish(g, cause)
		return
	}
	// The loss may have overtaken the grant, which must not count as valid when it comes: as
	// the answer to an acquire that is not settled yet, or as an event that is still missing.
	for id, l := range s.lostEarly {
		if s.seen >= l.event && s.window.mark >= l.next {
			delete(s.lostEarly, id)
		}
	}
	s.lostEarly[o.Result.Grant] = earlyLoss{cause: cause, event: o.Event, next: s.window.next}
}
