package session

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/mailbox"
)

// An earlyLoss is a loss event for a grant that the client has not received yet, or is releasing.
type earlyLoss struct {
	cause error
	event api.EventID // the loss event
	next  api.Seq     // acquires from this number on were sent after it
	// isForced says that an operator has revoked the grant. The response to a release does not.
	isForced bool
}

// attach subscribes to the session's events, retrying as necessary. An error is permanent.
func (s *Session) attach() (subscription, error) {
	var retries retrier
	for n := 0; ; n++ {
		events, err := s.attachOnce()
		switch {
		case err == nil:
			retries.end(s.client)
			return events, nil
		case s.ctx.Err() != nil:
			return subscription{}, s.cause()
		case isPermanent(err), s.deniedByPolicy(err):
			return subscription{}, err
		}
		retries.retrying(s.client, err)
		if !wait.For(s.ctx, nil, min(backend.PauseAfter(err, n), s.ttl/renewDivisor)) {
			return subscription{}, s.cause()
		}
	}
}

// attachOnce gives up after a third of the TTL, because the node might be stuck.
func (s *Session) attachOnce() (subscription, error) {
	s.mu.Lock()
	s.renewals.last++
	a := backend.Attachment{
		Session: s.id, Renewal: s.renewals.last,
		Seen: s.seen, Secret: s.secret, Reliance: s.reliance,
	}
	s.unlock()
	ctx, cancel := context.WithCancel(s.ctx)
	limit := time.AfterFunc(s.ttl/renewDivisor, cancel)
	var events subscription
	var err error
	if b := s.client.async; b != nil {
		events.mailbox, err = b.Attach(ctx, a)
	} else {
		events.channel, err = s.backend.Attach(ctx, a)
	}
	if !limit.Stop() && err == nil {
		err = fmt.Errorf("%w: attach timed out", backend.ErrUnknown)
	}
	if err != nil {
		cancel()
		return subscription{}, err
	}
	return events, nil
}

// isPermanent reports whether retrying after err is pointless.
func isPermanent(err error) bool {
	for _, kind := range [...]error{backend.ErrSessionGone, backend.ErrBadSecret, backend.ErrClosed,
		backend.ErrInvalid, backend.ErrLimit, backend.ErrUnsupported} {
		if errors.Is(err, kind) {
			return true
		}
	}
	return false
}

// listen handles events until the session ends.
func (s *Session) listen(events <-chan api.Outcome) {
	for n := 0; ; n++ {
		for o := range events {
			n = 0
			s.handleEvent(&o)
			if n := len(events); n > 0 && n+2 >= cap(events) { // one slot can be reserved for OutcomeEnded
				s.wantRenewal() // events might have been dropped
			}
		}
		sub, ok := s.reattach(n)
		if !ok {
			return
		}
		events = sub.channel
	}
}

// reattach replaces a subscription that has ended, after the n'th pause. It fails only if the
// session has ended.
func (s *Session) reattach(n int) (sub subscription, ok bool) {
	if !wait.For(s.ctx, nil, backend.PauseAfter(nil, n)) {
		return sub, false
	}
	sub, err := s.attach()
	if err != nil {
		s.end(err)
	}
	return sub, err == nil
}

// handleEvent handles an event exactly once, although events can be duplicated or reordered.
func (s *Session) handleEvent(o *api.Outcome) {
	if o.Key.Session != s.currentID() {
		return
	}
	if o.Kind == api.OutcomeEnded {
		err := backend.ErrorOf(o.Result)
		if err == nil || !o.Result.Status.Known() { // it closed itself, or the reason is new
			err = backend.ErrSessionGone
		}
		s.end(err)
		return
	}
	s.mu.Lock()
	fresh, gap := s.recordEvent(o.Event)
	if fresh && s.over == nil {
		switch o.Kind {
		case api.OutcomeGranted:
			s.handleGranted(o)
		case api.OutcomeLoss:
			s.handleLoss(o)
		case api.OutcomeRecall:
			s.handleRecall(o)
		default: // from a newer node: it counts as seen, so that later events can be acknowledged
		}
		s.reviveIfProven()
	}
	s.unlock()
	if gap {
		s.wantRenewal()
	}
}

// recordEvent reports whether the event is new, and whether an earlier one is missing.
func (s *Session) recordEvent(e api.EventID) (fresh, gap bool) {
	if _, again := s.ahead[e]; again || e <= s.seen {
		return false, false
	}
	if e != s.seen+1 {
		s.ahead[e] = struct{}{}
		return true, true
	}
	for s.seen = e; len(s.ahead) > 0; s.seen++ {
		if _, arrived := s.ahead[s.seen+1]; !arrived {
			break
		}
		delete(s.ahead, s.seen+1)
	}
	return true, len(s.ahead) > 0
}

// handleGranted handles the final result of a queued acquire. Without a pending acquire, either a
// response has delivered the grant, or an OpAbandon has released it.
func (s *Session) handleGranted(o *api.Outcome) {
	if a := s.acquires[o.Key.Seq]; a != nil {
		s.settle(a, &o.Result)
		if a.state == acquireSettledAtOnce {
			a.state = acquireOvertaken
		}
	}
}

func (s *Session) handleLoss(o *api.Outcome) {
	isEnding := o.Result.Status == api.StatusEnding
	if isEnding {
		s.handleEnding()
	}
	g := s.grants[o.Result.Grant]
	if r := s.retained[o.Result.Grant]; r != nil {
		if isEnding {
			return
		}
		g = r.grant
	}
	why := "an operator released it, or the service has lost it"
	switch o.Result.Status {
	case api.StatusMaxHold:
		if g == nil || g.until != 0 { // a key that an external store has lost has this status, too
			why = "its max hold expired"
		}
	default:
		if !o.Result.Status.Known() {
			why = fmt.Sprintf("a newer node ended it with %v", o.Result.Status)
		}
	}
	cause := fmt.Errorf("%w: %s", backend.ErrLost, why)
	if isEnding {
		cause = ErrEnding
	}
	if g != nil {
		s.lose(g, cause)
		return
	}
	// The loss might have overtaken its grant, which must not count as valid when it arrives,
	// either in the response to an unsettled acquire or in an event that is still missing.
	for id, l := range s.lostEarly {
		if s.seen >= l.event && s.window.mark >= l.next {
			delete(s.lostEarly, id)
		}
	}
	s.lostEarly[o.Result.Grant] = earlyLoss{
		cause: cause, event: o.Event, next: s.window.next, isForced: o.Result.Status == api.StatusForced,
	}
}

// A subscription is the result of an attach: a mailbox from an async.Backend, otherwise a channel.
type subscription struct {
	channel <-chan api.Outcome
	mailbox *mailbox.Mailbox
}

// A listener is Session.listen for a mailbox.
type listener struct {
	session  *Session
	attaches int // since the last event
}

// Event implements mailbox.Listener.
func (l *listener) Event(o *api.Outcome, behind bool) {
	s := l.session
	if !s.beginTask() {
		return
	}
	defer s.tasks.Done()
	l.attaches = 0
	s.handleEvent(o)
	if behind {
		s.wantRenewal()
	}
}

// End implements mailbox.Listener.
func (l *listener) End() {
	s := l.session
	s.mu.Lock()
	defer s.unlock()
	s.spawn(func() {
		if sub, ok := s.reattach(l.attaches); ok {
			l.attaches++
			sub.mailbox.Listen(l)
		}
	})
}
