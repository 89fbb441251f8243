package fsm

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// TestEventsCountAsWaits: the event for the end of a wait counts against the limit of waits until
// it is acknowledged. Otherwise a session that acknowledges nothing would grow without a bound.
func TestEventsCountAsWaits(t *testing.T) {
	s := New()
	c := &api.Command{
		Op: api.OpAcquire, Specs: []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}}, Wait: api.Forever,
	}
	for _, row := range []struct{ waiting, events, status int }{
		{api.SessionWaitersMax - 1, 0, 0},
		{0, api.SessionWaitersMax - 1, 0},
		{api.SessionWaitersMax / 2, api.SessionWaitersMax / 2, int(api.StatusLimit)},
		{0, api.SessionWaitersMax, int(api.StatusLimit)},
	} {
		ss := &session{waiting: uint32(row.waiting), events: make([]*event, row.events)}
		r := s.checkWaitLimits(ss, &request{}, c)
		if r.Status != api.Status(row.status) || r.Status != 0 && r.Limit != api.LimitSessionWaiters {
			t.Errorf("%d places and %d events: %+v", row.waiting, row.events, r)
		}
	}
}

// TestWaitEndedBelowMarkTakesNoSlot: the end of a wait is an event, and also a response in the
// window unless the mark has passed the acquire. If it has, a full window must not grow for it.
func TestWaitEndedBelowMarkTakesNoSlot(t *testing.T) {
	s := New()
	r := s.Apply(1, 1, &Entry{
		Term: 1, Commands: []api.Command{{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: api.Hour}},
	})[0].Result
	ss := s.own(s.session(r.Session))
	ss.mark = 10
	for seq := ss.mark; seq < ss.mark+api.WindowSize; seq++ {
		ss.window.put(&storedResponse{seq: seq, hash: 1}, ss.mark)
	}
	s.endWait(&waiter{request: request{sender: r.Session, seq: 3}}, api.Result{Status: api.StatusTimeout})
	ss = s.session(r.Session)
	if n := ss.window.size(); n != api.WindowSize || ss.window.get(3) != nil {
		t.Errorf("a ring of %d responses, %d at most; it includes the wait: %t", n, api.WindowSize, ss.window.get(3) != nil)
	}
	if len(ss.events) != 1 || ss.events[0].seq != 3 {
		t.Errorf("events %+v", ss.events)
	}
}

// TestManyEventsRestore: others can have sent waits on behalf of a session, so that it loses more
// grants than it may acquire.
func TestManyEventsRestore(t *testing.T) {
	s := exampleState(t)
	ss := s.own(s.session(1))
	for len(ss.events) <= EventsMax {
		ss.lastEvent++
		ss.events = append(ss.events, &event{
			id: ss.lastEvent, kind: api.OutcomeLoss, result: api.Result{Status: api.StatusMaxHold, Grant: 1, Token: 1},
		})
	}
	restored(t, s)
}
