package remote

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/mailbox"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
)

// A session is the backend's record of one session: what it needs to reattach it on a new link, its
// pending commands, and its event readers.
type session struct {
	id       api.SessionID
	renewal  api.Seq      // used by the last attach
	secret   api.Secret   // zero if unknown
	observed api.Instant  // see api.Command.Observed
	reliance func() error // see backend.Attachment; can be nil

	attachedOn  *link              // commands may be sent on this link
	attachingOn *link              // an attach is in flight on this link
	calls       *call              // its pending commands
	readers     []*mailbox.Mailbox // each receives all events
	ended       bool               // remove it once no command is pending
}

// inUse reports whether the session has readers or pending commands.
func (s *session) inUse() bool { return len(s.readers) > 0 || s.calls != nil }

// addCall adds a to its session's calls. An unknown session will be attached without a secret, so
// that the state machine decides whether it does not exist or the secret is wrong.
func (b *Backend) addCall(a *call) {
	s := b.sessions[a.Key.Session]
	if s == nil {
		s = b.addSession(a.Key.Session)
	}
	a.State.session, a.State.next = s, s.calls
	if s.calls != nil {
		s.calls.State.prev = a
	}
	s.calls = a
}

// removeCall removes a from its session's calls, if it has a session.
func (b *Backend) removeCall(a *call) {
	s := a.State.session
	prev := a.State.prev
	next := a.State.next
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

// addSession adds a session. If there are many, it first removes the unused ones. That scans all
// sessions, so it happens again only once their number has doubled.
func (b *Backend) addSession(id api.SessionID) *session {
	if len(b.sessions) >= b.pruneAt {
		for id, s := range b.sessions {
			if !s.inUse() && (b.link == nil || s.attachedOn != b.link) {
				delete(b.sessions, id)
			}
		}
		b.pruneAt = max(sessionsKept, 2*len(b.sessions))
	}
	s := &session{id: id}
	b.sessions[id] = s
	return s
}

// removeIfDone removes an unused session that has ended or whose secret is unknown.
func (b *Backend) removeIfDone(s *session) {
	if !s.inUse() && (s.ended || s.secret == api.Secret{}) && b.sessions[s.id] == s {
		delete(b.sessions, s.id)
	}
}

// A pendingAttach is an attach in flight that the backend sent on its own. It records what was
// sent, because the right secret may become known before the response.
type pendingAttach struct {
	session *session
	secret  api.Secret
}

// reattach attaches s on l, unless an attach is already in flight there.
func (b *Backend) reattach(s *session, l *link) {
	if s.attachingOn == l {
		return
	}
	s.attachingOn = l
	c := b.attachCommand(backend.Attachment{
		Session: s.id, Renewal: s.renewal, Secret: s.secret,
	})
	l.attaches[c.Key()] = pendingAttach{s, s.secret}
	b.sendAttach(&c, l)
}

// sendAttach sends an attach with what the session has observed by now, so that the cluster notices
// if its disks were rolled back.
func (b *Backend) sendAttach(c *api.Command, l *link) {
	if s := b.sessions[c.Session]; s != nil {
		c.Observed = s.observed
	}
	l.out.Command(b.encode(c))
}

// attachCommand returns an attach with a fresh nonce that identifies its response. The node does
// not forward the nonce.
func (b *Backend) attachCommand(a backend.Attachment) api.Command {
	b.attachNonce.Lo++
	return api.Command{
		Op: api.OpAttach, Session: a.Session, Seq: a.Renewal,
		Seen: a.Seen, Secret: a.Secret, Nonce: b.attachNonce,
	}
}

// Attach implements backend.Backend. The session is reattached automatically on each new link. If
// it has ended by then, the channel receives OutcomeEnded and is closed.
func (b *Backend) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	r := mailbox.New(&b.work)
	if err := b.attachReader(ctx, a, r); err != nil {
		return nil, err
	}
	return r.Events(), nil
}

// attachReader delivers a session's events to r until ctx ends. On error, it closes r.
func (b *Backend) attachReader(ctx context.Context, a backend.Attachment, r *mailbox.Mailbox) error {
	b.mu.Lock()
	c := b.attachCommand(a)
	if s := b.sessions[a.Session]; s != nil {
		s.reliance = a.Reliance
	}
	b.mu.Unlock()
	result, err := b.do(ctx, &c, r)
	if err == nil {
		err = backend.ErrorOf(result)
	}
	if err != nil {
		r.Close()
		return err
	}
	id := a.Session
	context.AfterFunc(ctx, func() { b.unsubscribe(id, r) })
	return nil
}

// unsubscribe closes a reader and removes it from its session.
func (b *Backend) unsubscribe(id api.SessionID, r *mailbox.Mailbox) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r.Close()
	s := b.sessions[id]
	if s != nil {
		s.readers = slices.DeleteFunc(s.readers, func(other *mailbox.Mailbox) bool { return other == r })
		b.removeIfDone(s)
	}
}

// confirmSession records that c, which carries the session's secret, succeeded on l. r is the
// reader for an attach, or nil.
func (b *Backend) confirmSession(l *link, id api.SessionID, c *api.Command, r *mailbox.Mailbox) {
	s := b.sessions[id]
	if s == nil {
		s = b.addSession(id)
	}
	s.secret = c.Secret
	if c.Op == api.OpAttach {
		s.renewal = c.Seq
	}
	if r != nil {
		s.readers = append(s.readers, r)
	}
	b.markAttached(s, l)
}

// markAttached records that s is attached on l and sends the commands that were waiting for that. A
// replaced link does not overwrite a newer one, which would cost another attach.
func (b *Backend) markAttached(s *session, l *link) {
	if l == b.link || s.attachedOn == nil {
		s.attachedOn = l
	}
	for a := s.calls; a != nil; a = a.State.next {
		b.send(a)
	}
}

// closeReaders closes all readers' channels because the backend is closed.
func (s *session) closeReaders() {
	for _, r := range s.readers {
		r.Close()
	}
	s.readers = nil
}

// deliver passes an event to all readers. OutcomeEnded is the last.
func (s *session) deliver(o *api.Outcome) {
	for _, r := range s.readers {
		r.Add(o)
	}
	if o.Kind == api.OutcomeEnded {
		s.ended, s.readers = true, nil
	}
}

// endSession handles a response saying that the session has ended: its readers receive
// OutcomeEnded, and its pending commands get r.
func (b *Backend) endSession(s *session, r *api.Result, out *pending.Responses) {
	s.deliver(&api.Outcome{
		Kind: api.OutcomeEnded, Pos: -1, Result: *r,
		Key: api.Key{Class: api.ClassSeq, Session: s.id},
	})
	for s.calls != nil {
		b.complete(s.calls, r, out)
	}
	b.removeIfDone(s)
}

// waitToOpen waits until a session may be opened. The caller must call done after the response.
//
// A process may open a hundred thousand sessions concurrently. If it sent all the opens together,
// the first sessions would expire while their attaches and renewals waited behind the remaining
// opens. So at most opensMax are in flight. Opens also wait while existing sessions have overdue
// commands: if the client or the node is saturated, one more session could cost the others their
// locks.
func (b *Backend) waitToOpen(ctx context.Context) (done func(), err error) {
	select {
	case b.openSlots <- struct{}{}:
	case <-b.ctx.Done():
		return nil, backend.ErrClosed
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", backend.ErrUnavailable, ctx.Err())
	}
	done = func() { <-b.openSlots }
	if err := ctx.Err(); err != nil { // both were ready
		done()
		return nil, fmt.Errorf("%w: %w", backend.ErrUnavailable, err)
	}
	for logged := false; b.anyOverdue(); logged = true {
		if !logged {
			b.log.Debug("remote: delaying new sessions while commands are overdue")
		}
		select {
		case <-time.After(checkInterval):
			continue
		case <-b.ctx.Done():
			err = backend.ErrClosed
		case <-ctx.Done():
			err = fmt.Errorf("%w: new sessions are delayed while commands are overdue: %w", backend.ErrUnavailable, ctx.Err())
		}
		done()
		return nil, err
	}
	return done, nil
}

// anyOverdue reports whether any command is overdue.
func (b *Backend) anyOverdue() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.link != nil && len(b.link.progress.overdue) > 0
}
