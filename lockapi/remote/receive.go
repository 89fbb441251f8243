package remote

import (
	"cmp"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// receive handles the outcomes in a frame and adds the responses for callers to out. A response
// counts even if l has been replaced. A refusal counts only if the command is still waiting on l.
func (b *Backend) receive(l *link, outcomes []wire.Outcome, out *pending.Responses) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range outcomes {
		o := &outcomes[i]
		if o.Kind != api.OutcomeResponse {
			b.handleEvent(&o.Outcome)
			continue
		}
		if sent, ours := l.attaches[o.Key]; ours {
			delete(l.attaches, o.Key)
			b.handleReattach(l, sent, o, out)
			continue
		}
		switch a := b.pending.Get(o.Key); {
		case a == nil: // its callers have given up, or this is a duplicate
		case o.Refusal == 0:
			l.noteResponse(a)
			b.handleResponse(l, a, &o.Result, out)
		case a.State.sentOn == l:
			b.handleRefusal(l, a, o, out)
		}
	}
}

// handleEvent delivers an event to its session's readers.
func (b *Backend) handleEvent(o *api.Outcome) {
	s := b.sessions[o.Key.Session]
	if s == nil {
		return
	}
	s.observed = max(s.observed, o.Result.At)
	s.deliver(o)
	if o.Kind == api.OutcomeEnded {
		b.removeIfDone(s) // not while it has pending commands, which still get responses
	}
}

// handleResponse handles the state machine's response to a command.
func (b *Backend) handleResponse(l *link, a *call, r *api.Result, out *pending.Responses) {
	if s := a.State.session; s != nil && (r.Status == api.StatusOK || r.Status == api.StatusQueued) {
		s.observed = max(s.observed, r.At)
	}
	switch {
	case r.Status != api.StatusOK:
	case a.Op == api.OpClose:
		a.State.session.ended = true // the readers also get an event
	case a.State.session == nil:
		var c api.Command
		_ = api.DecodeClientCommand(string(a.Raw), &c) // this package encoded it
		if a.Op == api.OpOpen {
			ttl := time.Duration(c.TTL)
			b.shortestTTL = min(cmp.Or(b.shortestTTL, ttl), ttl)
			b.confirmSession(l, r.Session, &c, nil)
		} else {
			b.confirmSession(l, c.Session, &c, a.State.reader)
		}
	}
	b.complete(a, r, out)
}

// handleReattach handles the response to an attach that the backend sent on its own.
func (b *Backend) handleReattach(l *link, sent pendingAttach, o *wire.Outcome, out *pending.Responses) {
	s := sent.session
	if s.attachingOn == l {
		s.attachingOn = nil
	}
	switch status := o.Result.Status; {
	case o.Refusal == lockdv1.Refusal_REFUSAL_OVERLOADED:
		time.AfterFunc(b.pauseAfterRefusal(o.Overload, 0), func() {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.reattachIfNeeded(s, l)
		})
	case o.Refusal == lockdv1.Refusal_REFUSAL_FORBIDDEN && l.outdated.Load(): // the next link attaches it
	case o.Refusal == lockdv1.Refusal_REFUSAL_FORBIDDEN: // any node would refuse; a later command retries
		for s.calls != nil {
			b.fail(s.calls, forbidden(o), out)
		}
	case o.Refusal != 0:
		l.markFailed()
	case status == api.StatusOK:
		l.markResponded()
		b.refused.Store(nil)
		b.markAttached(s, l)
	case sent.secret != s.secret: // attached with the right secret since
		b.markAttached(s, s.attachedOn)
	case status == api.StatusSessionGone, status == api.StatusBadSecret:
		l.markResponded()
		b.endSession(s, &o.Result, out)
	default: // perhaps a limit on this node
		b.log.Warn("remote: the node cannot attach a session",
			"session", s.id.String(), "address", l.address, "status", status.String())
		l.markFailed()
	}
}

// reattachIfNeeded attaches s on l if l is still the current link and s is still in use.
func (b *Backend) reattachIfNeeded(s *session, l *link) {
	if !b.closed && l == b.link && s.attachedOn != l && s.inUse() {
		b.reattach(s, l)
	}
}

// handleRefusal handles the node's refusal of a command that was sent on l.
func (b *Backend) handleRefusal(l *link, a *call, o *wire.Outcome, out *pending.Responses) {
	a.State.sentOn = nil
	switch s := a.State.session; o.Refusal {
	case lockdv1.Refusal_REFUSAL_NOT_ATTACHED:
		if s == nil {
			b.fail(a, fmt.Errorf("%w: the node does not let clients open or attach sessions", backend.ErrUnsupported), out)
			return
		}
		if s.attachedOn == l {
			s.attachedOn = nil
		}
		b.send(a)
	case lockdv1.Refusal_REFUSAL_FORBIDDEN:
		if !l.outdated.Load() { // otherwise the next link resends it
			b.fail(a, forbidden(o), out)
		}
	case lockdv1.Refusal_REFUSAL_OVERLOADED:
		b.fail(a, o.Overload, out) // keep the link: every node forwards to the same leader
	case lockdv1.Refusal_REFUSAL_UNAVAILABLE:
		l.markFailed()
	case lockdv1.Refusal_REFUSAL_UNKNOWN:
		a.State.unknown = true
		l.markFailed()
	default: // from a newer node, which is no reason to leave it
		a.State.unknown = true
		b.fail(a, fmt.Errorf("the node refused it with the unknown code %d: %s", o.Refusal, o.Reason), out)
	}
}

// forbidden returns the error for a command that the cluster's policy denies.
func forbidden(o *wire.Outcome) error { return fmt.Errorf("%w: %s", backend.ErrForbidden, o.Reason) }
