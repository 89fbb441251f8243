package session

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/mailbox"
)

// A subscription is the result of an attach: a mailbox from an async.Backend, otherwise a channel.
type subscription struct {
	channel <-chan api.Outcome
	mailbox *mailbox.Mailbox
}

// A listener is Session.listen for a mailbox.
type listener struct {
	session  *Session
	attaches int // since the last event
}

// Event implements mailbox.Listener.
func (l *listener) Event(o *api.Outcome, behind bool) {
	s := l.session
	if !s.beginTask() {
		return
	}
	defer s.tasks.Done()
	l.attaches = 0
	s.handleEvent(o)
	if behind {
		s.wantRenewal()
	}
}

// End implements mailbox.Listener.
func (l *listener) End() {
	s := l.session
	s.mu.Lock()
	defer s.unlock()
	s.spawn(func() {
		if sub, ok := s.reattach(l.attaches); ok {
			l.attaches++
			sub.mailbox.Listen(l)
		}
	})
}
