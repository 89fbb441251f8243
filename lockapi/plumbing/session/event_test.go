package session

import (
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Events are acknowledged up to the first gap, and duplicates are recognized on both sides of it.
func TestEventsOutOfOrder(t *testing.T) {
	s := testSession(t, silent{})
	for i, step := range []struct {
		event, seen api.EventID
		fresh, gap  bool
	}{
		{1, 1, true, false}, {3, 1, true, true}, {4, 1, true, true}, {3, 1, false, false}, {6, 1, true, true},
		{2, 4, true, true}, {4, 4, false, false}, {5, 6, true, false},
	} {
		if fresh, gap := s.recordEvent(step.event); fresh != step.fresh || gap != step.gap || s.seen != step.seen {
			t.Errorf("step %d: fresh %t, gap %t, seen %d", i, fresh, gap, s.seen)
		}
	}
}

// A channel that was full, apart from the slot for the session's end, might have dropped events.
func TestFullEventChannelRequestsARenewal(t *testing.T) {
	for _, test := range []struct {
		events, capacity int
		want             bool
	}{{1, 1, false}, {6, 8, false}, {7, 8, true}} {
		s, events := testSession(t, silent{}), make(chan api.Outcome, test.capacity)
		for range test.events {
			events <- api.Outcome{}
		}
		close(events)
		s.cancel(nil)
		s.listen(events)
		if s.renewals.wanted != test.want {
			t.Errorf("%+v: want a renewal only as the row says", test)
		}
	}
}

// The cause of a loss says what happened. The grant lacks a token, as from a faulty backend.
func TestCauseOfALoss(t *testing.T) {
	s := testSession(t, silent{})
	for want, test := range map[string]struct {
		status api.Status
		until  api.Instant
	}{"max hold": {api.StatusMaxHold, 1}, "has lost it": {api.StatusMaxHold, 0}, "operator": {api.StatusForced, 1}} {
		c := api.Command{Specs: []api.LockSpec{backend.Exclusive("a"), backend.Exclusive("b")}}
		g := newGrant(s, &c, &api.Result{Grant: 1})
		s.grants[1], g.until = g, test.until
		s.handleLoss(&api.Outcome{Result: api.Result{Status: test.status, Grant: 1}})
		if !strings.Contains(g.cause.Error(), want) || g.TokenOf("b") != 0 {
			t.Errorf("%v: %v, token %d", test.status, g.cause, g.TokenOf("b"))
		}
	}
}
