package service

import (
	"context"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
)

// attach sends an attach to the backend. If it succeeds, the connection may use the session and
// receives its events until the session or the connection ends.
func (conn *Conn) attach(c *api.Command, addsSession bool) {
	k := c.Key()
	id := c.Session
	s := &attachedSession{}
	cancel := conn.service.node.Subscribe(backend.Attachment{
		Session: c.Session, Renewal: c.Seq, Seen: c.Seen, Secret: c.Secret, Identity: c.Identity,
		Observed: c.Observed, Caller: conn,
	}, func(o *api.Outcome) bool { return conn.event(o, s) }, func(err error) {
		conn.handleAttachResponse(k, id, addsSession, s, err)
	})

	conn.mu.Lock()
	s.cancel = cancel
	ended := s.completed && conn.sessions[id] != s // refused, replaced or closed in the meantime
	conn.mu.Unlock()
	if ended {
		cancel()
	}
}

// Wants implements caller.Caller for the connection's attaches.
func (conn *Conn) Wants(api.Op, caller.Stage) bool { return !conn.closed.Load() }

// handleAttachResponse handles the backend's response to the attach of s.
func (conn *Conn) handleAttachResponse(k api.Key, id api.SessionID, addsSession bool, s *attachedSession, err error) {
	defer conn.service.Panics.Contain(protocol, conn.end)
	var cancel func()
	defer func() { callCancel(cancel) }()
	conn.mu.Lock()
	defer conn.mu.Unlock() // even if the receiver panics
	conn.doneLocked(addsSession)
	conn.attaching[id]--
	if conn.attaching[id] == 0 {
		delete(conn.attaching, id)
	}
	s.completed = true
	if conn.closed.Load() {
		cancel = s.cancel
		return
	}
	if err != nil {
		conn.receiver.Respond(k, api.Result{Status: api.StatusOK}, err)
		return
	}
	if old := conn.sessions[id]; old != nil {
		// One subscription is enough: each receives all events, regardless of the order in which
		// the backend handled the attaches.
		cancel = old.cancel
	}
	conn.sessions[id] = s // first, so that Close ends the subscription after a panic
	conn.receiver.Respond(k, api.Result{Status: api.StatusOK}, nil)
	for i := range s.earlyEvents {
		conn.deliverLocked(&s.earlyEvents[i], s)
	}
	s.earlyEvents = nil
}

// callCancel ends a subscription. cancel is nil if there is none, or if the backend has not
// returned it yet, in which case attach calls it. cancel takes backend locks, so the caller must
// not hold any locks.
func callCancel(cancel func()) {
	if cancel != nil {
		cancel()
	}
}

// event passes one of s's events to the receiver, or buffers it until the attach completes.
func (conn *Conn) event(o *api.Outcome, s *attachedSession) bool {
	defer conn.service.Panics.Contain(protocol, conn.end)
	conn.mu.Lock()
	defer conn.mu.Unlock()
	switch {
	case conn.closed.Load():
		return true
	case s.completed:
		return conn.deliverLocked(o, s)
	case len(s.earlyEvents) >= earlyEventsMax && o.Kind != api.OutcomeEnded:
		return false
	}
	s.earlyEvents = append(s.earlyEvents, *o)
	return true
}

func (conn *Conn) deliverLocked(o *api.Outcome, s *attachedSession) bool {
	if o.Kind == api.OutcomeEnded && conn.sessions[o.Key.Session] == s {
		delete(conn.sessions, o.Key.Session)
	}
	//fault:timeout-event-is-not-redacted false
	if o.Result.Status != api.StatusOK {
		redacted := *o // other subscribers share o
		redacted.Result = conn.who.Redact(o.Result)
		return conn.receiver.Event(&redacted)
	}
	return conn.receiver.Event(o)
}

// submitBlocking calls Do in a goroutine, for a backend without Submit.
func (s *Service) submitBlocking(c api.Command, respond func(api.Key, api.Result, error)) {
	s.work.Go(func() {
		r, err := s.backend.Do(s.ctx, c)
		respond(c.Key(), r, err)
	})
}

// subscribeBlocking calls Attach in a goroutine, for a backend without Subscribe.
func (s *Service) subscribeBlocking(
	a backend.Attachment, onEvent func(*api.Outcome) bool, respond func(error),
) (cancel func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	s.work.Go(func() {
		defer cancel()
		events, err := s.backend.Attach(ctx, a)
		respond(err)
		if err != nil {
			return
		}
		for o := range events {
			onEvent(&o)
		}
	})
	return cancel
}
