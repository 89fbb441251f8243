package remote

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/wire"
	"github.com/lockd-io/lockd/transport/wire/lockdv1"
)

// receive handles the outcomes of a frame, and appends the callers to wake to woken. An answer
// counts even if l has been replaced. A refusal counts only if the command still waits on l.
func (b *Backend) receive(l *link, outcomes []wire.Outcome, woken []*call) []*call {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range outcomes {
		o := &outcomes[i]
		if o.Kind != fsm.OutcomeResponse {
			b.handleEvent(&o.Outcome)
			continue
		}
		if a, ours := l.attaches[o.Key]; ours {
			delete(l.attaches, o.Key)
			woken = b.handleReattach(l, a, o, woken)
			continue
		}
		a := b.inflight[o.Key]
		switch {
		case a == nil: // its callers have given up, or it was answered before
		case o.Refusal == 0:
			l.answered.Store(true)
			l.noteAnswer(a)
			woken = b.handleAnswer(l, a, o.Result, woken)
		case a.sentOn == l:
			woken = b.handleRefusal(l, a, o, woken)
		}
	}
	return woken
}

// handleEvent delivers an event to the readers of its session.
func (b *Backend) handleEvent(o *fsm.Outcome) {
	s := b.sessions[o.Key.Session]
	if s == nil || s.incarnation != o.Key.Incarnation {
		return
	}
	s.deliver(o)
	if o.Kind == fsm.OutcomeEnded {
		// This keeps the session while commands wait: they are still answered.
		b.removeIfDone(s)
	}
}

// handleAnswer handles the lock machine's answer to a command.
func (b *Backend) handleAnswer(l *link, a *call, r fsm.Result, woken []*call) []*call {
	if r.Status == fsm.StatusOK {
		switch a.command.Op {
		case fsm.OpOpen:
			b.confirmSession(l, r.Session, 1, &a.command, nil)
		case fsm.OpResume:
			b.confirmSession(l, r.Session, r.Incarnation, &a.command, nil)
		case fsm.OpAttach:
			b.confirmSession(l, a.command.Session, a.command.Incarnation, &a.command, a.reader)
		case fsm.OpClose:
			a.session.ended = true // the readers get an event, too
		}
	}
	return b.complete(a, r, nil, woken)
}

// handleReattach handles the answer to an attach that the backend sent itself.
func (b *Backend) handleReattach(l *link, by pendingAttach, o *wire.Outcome, woken []*call) []*call {
	s := by.session
	if s.attachingOn == l {
		s.attachingOn = nil
	}
	switch {
	case o.Refusal == lockdv1.Refusal_REFUSAL_OVERLOADED && o.Overload != nil:
		b.afterPause(o.Overload, func() {
			if b.link == l && s.attachedOn != l && s.inUse() {
				b.reattach(s, l)
			}
		})
	case o.Refusal == lockdv1.Refusal_REFUSAL_FORBIDDEN && l.outdated.Load(): // the next link attaches it
	case o.Refusal == lockdv1.Refusal_REFUSAL_FORBIDDEN: // by any node; a later command tries to attach again
		for s.calls != nil {
			woken = b.forbid(s.calls, o, woken)
		}
	case o.Refusal != 0:
		l.markSuspect()
	case by.incarnation != s.incarnation: // the session was resumed since, and is not fenced with the process before
		if l == b.link && s.attachedOn != l && s.inUse() {
			b.reattach(s, l)
		}
	case o.Result.Status == fsm.StatusOK:
		l.answered.Store(true)
		b.markAttached(s, l)
	case by.secret != s.secret: // the session was attached with the right secret since
		b.markAttached(s, s.attachedOn)
	case o.Result.Status == fsm.StatusSessionGone, o.Result.Status == fsm.StatusFenced, o.Result.Status == fsm.StatusBadSecret:
		l.answered.Store(true)
		return b.endSession(s, o.Result, woken)
	default: // perhaps a limit of this node
		b.log.Warn("remote: the node cannot attach a session", "session", s.id.String(), "address", l.address, "status", o.Result.Status.String())
		l.markSuspect()
	}
	return woken
}

// handleRefusal handles a refusal by the node, not by the lock machine, of a command that waits
// on l.
func (b *Backend) handleRefusal(l *link, a *call, o *wire.Outcome, woken []*call) []*call {
	a.sentOn = nil
	switch o.Refusal {
	case lockdv1.Refusal_REFUSAL_NOT_ATTACHED:
		if a.session == nil {
			return b.refuse(a, fmt.Errorf("%w: the node does not let clients open or attach sessions", backend.ErrUnsupported), woken)
		}
		if a.session.attachedOn == l {
			a.session.attachedOn = nil
		}
		b.send(a)
	case lockdv1.Refusal_REFUSAL_FORBIDDEN:
		if !l.outdated.Load() { // else the next link sends it again
			return b.forbid(a, o, woken)
		}
	case lockdv1.Refusal_REFUSAL_OVERLOADED:
		b.retryLater(a, o.Overload)
	case lockdv1.Refusal_REFUSAL_UNAVAILABLE:
		l.markSuspect()
	default:
		a.unknown = true
		l.markSuspect()
	}
	return woken
}

// forbid answers a command that the cluster's policy does not allow.
func (b *Backend) forbid(a *call, o *wire.Outcome, woken []*call) []*call {
	return b.refuse(a, fmt.Errorf("%w: %s", backend.ErrForbidden, o.Reason), woken)
}

// refuse answers a command with the error for which a node has not executed it.
func (b *Backend) refuse(a *call, err error, woken []*call) []*call {
	if a.mayHaveEffect() { // an earlier node may have executed it
		err = fmt.Errorf("%w: %w", backend.ErrUnknown, err)
	}
	return b.complete(a, fsm.Result{}, err, woken)
}
