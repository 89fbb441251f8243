package backendtest

import (
	"context"
	"errors"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func eventClauses() []clause {
	return []clause{
		{"events are resent until acknowledged", 0, eventsRepeat},
		{"events come in order", 0, eventsInOrder},
		{"an undelivered event arrives with the next attach", 0, missedEvent},
		{"a session gets its own events only", 0, ownEventsOnly},
		{"attach needs the secret", 0, attachSecret},
		{"a session may have several readers", 0, attachTwice},
		{"the channel closes with its context", 0, attachContext},
	}
}

func eventsRepeat(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	g := s.want(s.do(s.acquire(name("again"), 0, api.Millisecond)), api.StatusOK)
	var first api.Outcome
	for i := range 3 { // without an acknowledgement
		ctx, cancel := context.WithCancel(s.ctx)
		events := s.attach(ctx)
		o := s.nextIs(events, api.OutcomeLoss, api.StatusMaxHold)
		if i == 0 {
			first = o
		}
		if o != first || o.Result.Grant != g.Grant {
			t.Fatalf("%+v, then %+v", first, o)
		}
		if i == 2 { // a renewal redelivers it on the same channel
			s.want(s.do(s.renew()), api.StatusOK)
			if o := s.next(events); o != first {
				t.Fatalf("%+v, with a renewal %+v", first, o)
			}
		}
		cancel()
		s.wantEnd(events)
	}
	s.seen = first.Event
	events := s.attach(s.ctx)
	s.want(s.do(s.acquire(name("again"), 0, api.Millisecond)), api.StatusOK)
	o := s.next(events)
	for o == first { // a duplicate might have been in flight
		o = s.next(events)
	}
	if o.Event != first.Event+1 {
		t.Errorf("after the acknowledgement: %+v", o)
	}
}

func attachSecret(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	events := s.attach(s.ctx)
	a := s.attachment()
	a.Secret[31]++
	if _, err := s.b.Attach(s.ctx, a); !errors.Is(err, backend.ErrBadSecret) {
		t.Errorf("attach with a wrong secret: %v", err)
	}
	a = s.attachment()
	a.Session = 1 << 60
	if _, err := s.b.Attach(s.ctx, a); !errors.Is(err, lockapi.ErrSessionGone) {
		t.Errorf("attach to no session: %v", err)
	}
	// The rejected attaches did not end the first reader.
	s.want(s.do(s.acquire(name("secret"), 0, api.Millisecond)), api.StatusOK)
	s.nextIs(events, api.OutcomeLoss, api.StatusMaxHold)
}

func attachTwice(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	ctx, cancel := context.WithCancel(s.ctx)
	first := s.attach(s.ctx)
	second := s.attach(ctx)
	third := s.attach(s.ctx)
	cancel()
	s.wantEnd(second)
	s.want(s.do(s.acquire(name("twice"), 0, api.Millisecond)), api.StatusOK)
	s.nextIs(first, api.OutcomeLoss, api.StatusMaxHold)
	s.nextIs(third, api.OutcomeLoss, api.StatusMaxHold)
}

func attachContext(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	ctx, cancel := context.WithCancel(s.ctx)
	events := s.attach(ctx)
	cancel()
	s.wantEnd(events)
	s.want(s.do(s.renew()), api.StatusOK) // the session stays open
}

func eventsInOrder(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	events := s.attach(s.ctx)
	for range 20 {
		g := s.want(s.do(s.acquire(name("order"), 0, api.Millisecond)), api.StatusOK)
		o := s.nextIs(events, api.OutcomeLoss, api.StatusMaxHold)
		if o.Result.Grant != g.Grant {
			t.Fatalf("lost %+v, want grant %d", o, g.Grant)
		}
		s.seen = o.Event
	}
}

func missedEvent(t *testing.T, b backend.Backend) {
	holder, s := openSession(t, b, api.Hour), openSession(t, b, api.Hour)
	n := name("missed")
	held := holder.hold(n)
	c := s.acquire(n, api.Forever, 0)
	s.want(s.do(c), api.StatusQueued)
	holder.want(holder.do(holder.release(held.Grant)), api.StatusOK)
	if o := s.nextIs(s.attach(s.ctx), api.OutcomeGranted, api.StatusOK); o.Key.Seq != c.Seq {
		t.Errorf("%+v, want the grant of %d", o, c.Seq)
	}
}

func ownEventsOnly(t *testing.T, b backend.Backend) {
	s, other := openSession(t, b, api.Hour), openSession(t, b, api.Hour)
	events, others := s.attach(s.ctx), other.attach(other.ctx)
	for range 3 {
		other.want(other.do(other.acquire(name("other"), 0, api.Millisecond)), api.StatusOK)
		other.seen = other.nextIs(others, api.OutcomeLoss, api.StatusMaxHold).Event
	}
	g := s.want(s.do(s.acquire(name("own"), 0, api.Millisecond)), api.StatusOK)
	if o := s.nextIs(events, api.OutcomeLoss, api.StatusMaxHold); o.Result.Grant != g.Grant {
		t.Errorf("%+v, want grant %d", o, g.Grant)
	}
}
