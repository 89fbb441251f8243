package remote

import (
	"context"
	"slices"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/pending"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A session is what the backend knows of one session of the lock machine: what it needs to
// attach it on a new link, its unanswered commands, and the readers of its events.
type session struct {
	id          fsm.SessionID
	incarnation fsm.Incarnation
	renewal     fsm.Seq    // of the last attach
	secret      fsm.Secret // zero if the backend does not know it

	attachedOn  *link     // commands may be sent on this link
	attachingOn *link     // an attach is under way on this link
	calls       *call     // its unanswered commands
	readers     []*reader // each gets all events
	ended       bool      // remove it when no command waits any more
}

// inUse tells whether the session has readers or unanswered commands.
func (s *session) inUse() bool { return len(s.readers) > 0 || s.calls != nil }

// addCall adds a to its session's calls. An unknown session will be attached without a secret, so
// that the state machine decides whether it does not exist or the secret is wrong.
func (b *Backend) addCall(a *call) {
	s := b.sessions[a.Key.Session]
	if s == nil {
		s = b.addSession(a.Key.Session, a.Key.Incarnation)
	}
	a.State.session, a.State.next = s, s.calls
	if s.calls != nil {
		s.calls.State.prev = a
	}
	s.calls = a
}

// removeCall removes a from its session's calls, if it has a session.
func (b *Backend) removeCall(a *call) {
	s, prev, next := a.State.session, a.State.prev, a.State.next
	if s == nil {
		return
	}
	if prev != nil {
		prev.State.next = next
	} else {
		s.calls = next
	}
	if next != nil {
		next.State.prev = prev
	}
	b.removeIfDone(s)
}

// addSession adds a session. If there are many, it first removes those that are not in use.
// Since it must look at all of them, it does that again only when their number has doubled.
func (b *Backend) addSession(id fsm.SessionID, i fsm.Incarnation) *session {
	if len(b.sessions) >= b.pruneAt {
		for id, s := range b.sessions {
			if !s.inUse() && (b.link == nil || s.attachedOn != b.link) {
				delete(b.sessions, id)
			}
		}
		b.pruneAt = max(sessionsKept, 2*len(b.sessions))
	}
	s := &session{id: id, incarnation: i}
	b.sessions[id] = s
	return s
}

// removeIfDone removes a session that has ended, or whose secret is not known, if it is not in
// use.
func (b *Backend) removeIfDone(s *session) {
	if !s.inUse() && (s.ended || s.secret == fsm.Secret{}) && b.sessions[s.id] == s {
		delete(b.sessions, s.id)
	}
}

// A pendingAttach is an unanswered attach that the backend sent itself. It has what was sent, since the
// right secret may become known meanwhile, and the session may be resumed.
type pendingAttach struct {
	session     *session
	incarnation fsm.Incarnation
	secret      fsm.Secret
}

// reattach sends an attach of s on l, unless one is under way there.
func (b *Backend) reattach(s *session, l *link) {
	if s.attachingOn == l {
		return
	}
	s.attachingOn = l
	c := b.attachCommand(backend.Attachment{
		Session: s.id, Incarnation: s.incarnation, Renewal: s.renewal, Secret: s.secret,
	})
	l.attaches[c.Key()] = pendingAttach{s, s.incarnation, s.secret}
	l.out.Command(b.encode(&c))
}

// attachCommand returns an attach with a new nonce, by which the backend finds the answer. The
// node does not forward the nonce.
func (b *Backend) attachCommand(a backend.Attachment) fsm.Command {
	b.attachNonce.Lo++
	return fsm.Command{
		Op: fsm.OpAttach, Session: a.Session, Incarnation: a.Incarnation, Seq: a.Renewal,
		Seen: a.Seen, Secret: a.Secret, Nonce: b.attachNonce,
	}
}

// Attach implements backend.Backend. On each new link the session is attached again
// automatically. If the machine then says that the session has ended, the channel gets
// OutcomeEnded and is closed.
func (b *Backend) Attach(ctx context.Context, a backend.Attachment) (<-chan fsm.Outcome, error) {
	b.mu.Lock()
	c := b.attachCommand(a)
	b.mu.Unlock()
	r := newReader(&b.work)
	result, err := b.do(ctx, &c, r)
	if err == nil {
		err = backend.ErrorOf(result)
	}
	if err != nil {
		r.close()
		return nil, err
	}
	context.AfterFunc(ctx, func() { b.unsubscribe(a.Session, r) })
	return r.events, nil
}

// unsubscribe closes a reader and removes it from its session.
func (b *Backend) unsubscribe(id fsm.SessionID, r *reader) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r.close()
	s := b.sessions[id]
	if s != nil {
		s.readers = slices.DeleteFunc(s.readers, func(other *reader) bool { return other == r })
		b.removeIfDone(s)
	}
}

// confirmSession notes that c, which has the session's secret, was answered OK on l, for
// incarnation i of the session. r is the reader of an attach, or nil.
func (b *Backend) confirmSession(l *link, id fsm.SessionID, i fsm.Incarnation, c *fsm.Command, r *reader) {
	s := b.sessions[id]
	if s == nil {
		s = b.addSession(id, 0)
	}
	switch {
	case i < s.incarnation: // the session was resumed after this
		if r != nil {
			r.close()
		}
		return
	case i > s.incarnation, s.secret == fsm.Secret{}:
		s.incarnation, s.renewal = i, 0 // each incarnation numbers its renewals itself
		s.closeReaders()
	}
	s.secret = c.Secret
	if c.Op == fsm.OpAttach {
		s.renewal = c.Seq
	}
	if r != nil {
		s.readers = append(s.readers, r)
	}
	b.markAttached(s, l)
}

// markAttached notes that s is attached on l, and sends the commands that waited for it. If l
// has been replaced, it does not overwrite a newer link, which would cost another attach.
func (b *Backend) markAttached(s *session, l *link) {
	if l == b.link || s.attachedOn == nil {
		s.attachedOn = l
	}
	for a := s.calls; a != nil; a = a.State.next {
		b.send(a)
	}
}

// closeReaders closes the channels of all readers, because the session was resumed or the
// backend is closed. They find out which when they attach again.
func (s *session) closeReaders() {
	for _, r := range s.readers {
		r.close()
	}
	s.readers = nil
}

// deliver passes an event to all readers. OutcomeEnded is the last.
func (s *session) deliver(o *fsm.Outcome) {
	for _, r := range s.readers {
		r.add(o)
	}
	if o.Kind == fsm.OutcomeEnded {
		s.ended, s.readers = true, nil
	}
}

// endSession handles the machine's answer that a session has ended: its readers get
// OutcomeEnded, and its unanswered commands get r.
func (b *Backend) endSession(s *session, r *fsm.Result, out *pending.Responses) {
	s.deliver(&fsm.Outcome{
		Kind: fsm.OutcomeEnded, Pos: -1, Result: *r,
		Key: fsm.Key{Class: fsm.ClassSeq, Session: s.id, Incarnation: s.incarnation},
	})
	for s.calls != nil {
		b.complete(s.calls, r, out)
	}
	b.removeIfDone(s)
}
