package service

import (
	"context"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// attach sends an attach to the backend. If it succeeds, the connection may use the session and
// receives its events until the session or the connection ends.
func (conn *Conn) attach(c *fsm.Command, addsSession bool) {
	k, id, s := c.Key(), c.Session, &attachedSession{}
	cancel := conn.service.subscribe(backend.Attachment{
		Session: c.Session, Incarnation: c.Incarnation, Renewal: c.Seq, Seen: c.Seen, Secret: c.Secret, Identity: c.Identity,
	}, func(o *fsm.Outcome) bool { return conn.event(o, s) }, func(err error) { conn.attachAnswered(k, id, addsSession, s, err) })

	conn.mu.Lock()
	s.cancel = cancel
	ended := s.answered && conn.sessions[id] != s // refused, replaced or closed in the meantime
	conn.mu.Unlock()
	if ended {
		cancel()
	}
}

// attachAnswered handles the backend's answer to the attach of s.
func (conn *Conn) attachAnswered(k fsm.Key, id fsm.SessionID, addsSession bool, s *attachedSession, err error) {
	defer conn.service.Panics.Contain(protocol, conn.end)
	conn.mu.Lock()
	conn.doneLocked(addsSession)
	if conn.attaching[id]--; conn.attaching[id] == 0 {
		delete(conn.attaching, id)
	}
	s.answered = true
	if conn.closed {
		cancel := s.cancel
		conn.mu.Unlock()
		callCancel(cancel)
		return
	}
	conn.receiver.Answer(k, fsm.Result{Status: fsm.StatusOK}, err)
	if err != nil {
		conn.mu.Unlock()
		return
	}
	var cancelOld func()
	if old := conn.sessions[id]; old != nil {
		// One subscription is enough. Each receives all events, in whatever order the backend has
		// handled the attaches.
		cancelOld = old.cancel
	}
	conn.sessions[id] = s
	for i := range s.earlyEvents {
		conn.deliverLocked(&s.earlyEvents[i], s)
	}
	s.earlyEvents = nil
	conn.mu.Unlock()
	callCancel(cancelOld)
}

// callCancel ends a subscription, if cancel is not nil. It is nil if there is no subscription, or if
// the backend has not returned it yet; attach calls it then. cancel takes locks of the backend, so
// the caller must not hold any.
func callCancel(cancel func()) {
	if cancel != nil {
		cancel()
	}
}

// event passes one event of s to the receiver. Before the attach is answered it keeps the event.
func (conn *Conn) event(o *fsm.Outcome, s *attachedSession) bool {
	defer conn.service.Panics.Contain(protocol, conn.end)
	conn.mu.Lock()
	defer conn.mu.Unlock()
	switch {
	case conn.closed:
		return true
	case s.answered:
		return conn.deliverLocked(o, s)
	case len(s.earlyEvents) >= earlyEventsMax && o.Kind != fsm.OutcomeEnded:
		return false
	}
	s.earlyEvents = append(s.earlyEvents, *o)
	return true
}

func (conn *Conn) deliverLocked(o *fsm.Outcome, s *attachedSession) bool {
	if o.Kind == fsm.OutcomeEnded && conn.sessions[o.Key.Session] == s {
		delete(conn.sessions, o.Key.Session)
	}
	return conn.receiver.Event(o)
}

// submitBlocking calls Do of a backend that has no Submit, in a goroutine.
func (s *Service) submitBlocking(c fsm.Command, respond func(fsm.Key, fsm.Result, error)) {
	s.work.Go(func() {
		r, err := s.backend.Do(s.ctx, c)
		respond(c.Key(), r, err)
	})
}

// subscribeBlocking calls Attach of a backend that has no Subscribe, in a goroutine.
func (s *Service) subscribeBlocking(a backend.Attachment, tell func(*fsm.Outcome) bool, answer func(error)) (cancel func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	s.work.Go(func() {
		defer cancel()
		events, err := s.backend.Attach(ctx, a)
		answer(err)
		if err != nil {
			return
		}
		for o := range events {
			tell(&o)
		}
	})
	return cancel
}
