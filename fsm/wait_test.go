package fsm

import "testing"

// TestEventsCountAsWaits: the event for the end of a wait counts against the limit of waits until
// it is acknowledged. Otherwise a session that acknowledges nothing would grow without a bound.
func TestEventsCountAsWaits(t *testing.T) {
	s := New()
	c := &Command{Op: OpAcquire, Specs: []LockSpec{{Name: "x", Kind: KindLock, Mode: Exclusive}}, Wait: Forever}
	for _, row := range []struct{ waiting, events, status int }{
		{SessionWaitersMax - 1, 0, 0},
		{0, SessionWaitersMax - 1, 0},
		{SessionWaitersMax / 2, SessionWaitersMax / 2, int(StatusLimit)},
		{0, SessionWaitersMax, int(StatusLimit)},
	} {
		ss := &session{waiting: uint32(row.waiting), events: make([]*event, row.events)}
		r := s.checkWaitLimits(ss, &request{}, c)
		if r.Status != Status(row.status) || r.Status != 0 && r.Limit != LimitSessionWaiters {
			t.Errorf("%d places and %d events: %+v", row.waiting, row.events, r)
		}
	}
}

// TestWaitEndedBelowMarkTakesNoSlot: the end of a wait is an event, and also a response in the
// window unless the mark has passed the acquire. If it has, a full window must not grow for it.
func TestWaitEndedBelowMarkTakesNoSlot(t *testing.T) {
	s := New()
	r := s.Apply(1, 1, &Entry{Term: 1, Commands: []Command{{Op: OpOpen, Nonce: Nonce{Hi: 1}, TTL: Hour}}})[0].Result
	ss := s.own(s.session(r.Session))
	ss.mark = 10
	for seq := ss.mark; seq < ss.mark+WindowSize; seq++ {
		ss.window.put(storedResponse{seq: seq, hash: 1}, ss.mark)
	}
	s.endWait(&waiter{request: request{sender: r.Session, seq: 3}}, Result{Status: StatusTimeout})
	ss = s.session(r.Session)
	if n := ss.window.size(); n != WindowSize || ss.window.get(3) != nil {
		t.Errorf("a ring of %d responses, %d at most; it includes the wait: %t", n, WindowSize, ss.window.get(3) != nil)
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
			id: ss.lastEvent, kind: OutcomeLoss, result: Result{Status: StatusMaxHold, Grant: 1, Token: 1},
		})
	}
	restored(t, s)
}
