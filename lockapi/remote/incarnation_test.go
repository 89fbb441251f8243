package remote

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/session/mailbox"
	"github.com/lockd-io/lockd/internal/session/pending"
	"github.com/lockd-io/lockd/internal/wire"
	"github.com/lockd-io/lockd/internal/wire/lockdv1"
)

// idleBackend returns a backend without goroutines, and its link, which sends nothing.
func idleBackend() (*Backend, *link) {
	b := &Backend{book: newAddressBook(nil), sessions: make(map[api.SessionID]*session), pruneAt: sessionsKept}
	b.link = &link{out: wire.NewPacker(), changed: make(chan struct{}, 1), attaches: make(map[api.Key]pendingAttach)}
	return b, b.link
}

// A probe is a caller that does not block.
type probe struct {
	*call  // valid until done
	ticket pending.Ticket
	done   bool
	result api.Result
	err    error
}

// start submits c to an idle backend.
func (b *Backend) start(c *api.Command) (p *probe, err error) {
	p = &probe{}
	p.ticket, err = b.submit(c, nil, func(_ api.Key, r api.Result, err error) { p.done, p.result, p.err = true, r, err })
	b.mu.Lock()
	defer b.mu.Unlock()
	p.call = b.pending.Find(p.ticket)
	return p, err
}

// deliver makes an idle backend receive outcomes on l.
func (b *Backend) deliver(l *link, outcomes ...wire.Outcome) {
	var out pending.Responses
	b.receive(l, outcomes, &out)
	out.Deliver()
}

// Events of an earlier incarnation are not delivered after a resume. In particular its
// OutcomeEnded only means that it was fenced.
func TestEventsOfAnotherIncarnation(t *testing.T) {
	b, l := idleBackend()
	f := mailbox.New(&b.work)
	b.confirmSession(l, 7, 2, &api.Command{Op: api.OpResume, Session: 7, Secret: api.Secret{1}}, f)
	ended := func(i api.Incarnation) *api.Outcome {
		return &api.Outcome{Kind: api.OutcomeEnded, Key: api.Key{Session: 7, Incarnation: i}}
	}
	b.handleEvent(ended(1))
	if len(f.Events()) > 0 || b.sessions[7] == nil || b.sessions[7].ended {
		t.Error("the end of the earlier incarnation ended this one")
	}
	b.handleEvent(ended(2))
	if o, open := <-f.Events(); !open || o.Key.Incarnation != 2 {
		t.Errorf("the end of this incarnation: %+v", o)
	}
}

// A late response to an earlier resume or attach does not change the incarnation, nor the number of
// the last attach, and its reader ends.
func TestLateResponseKeepsIncarnation(t *testing.T) {
	b, l := idleBackend()
	resume := api.Command{Op: api.OpResume, Session: 7, Secret: api.Secret{1}}
	attach := api.Command{Op: api.OpAttach, Session: 7, Incarnation: 2, Seq: 5, Secret: api.Secret{1}}
	b.confirmSession(l, 7, 2, &resume, nil)
	b.confirmSession(l, 7, 2, &attach, nil)
	b.confirmSession(l, 7, 1, &resume, nil)
	earlier, r := attach, mailbox.New(&b.work)
	earlier.Incarnation, earlier.Seq = 1, 9
	b.confirmSession(l, 7, 1, &earlier, r)
	if !isClosed(r) {
		t.Error("who attached before the resume gets events")
	}
	s := b.sessions[7]
	if s.incarnation != 2 || s.renewal != 5 {
		t.Errorf("incarnation %d, renewal %d", s.incarnation, s.renewal)
	}
	b.confirmSession(l, 7, 3, &resume, nil)
	if s.incarnation != 3 || s.renewal != 0 {
		t.Errorf("after another resume: incarnation %d, renewal %d", s.incarnation, s.renewal)
	}
}

// If a node responds that a command's outcome is unknown, a caller that gives up gets ErrUnknown.
func TestUnknownRefusal(t *testing.T) {
	for refusal, unknown := range map[lockdv1.Refusal]bool{
		lockdv1.Refusal_REFUSAL_UNKNOWN: true, lockdv1.Refusal_REFUSAL_UNAVAILABLE: false, lockdv1.Refusal(99): true,
	} {
		b, l := idleBackend()
		a := &call{State: callState{sentOn: l}}
		b.handleRefusal(l, a, &wire.Outcome{Refusal: refusal}, nil)
		if a.State.mayHaveEffect() != unknown {
			t.Errorf("%v: mayHaveEffect returns %t", refusal, a.State.mayHaveEffect())
		}
	}
}

// A session is reattached on a new link while another client in this process resumes it. The attach
// is fenced, which must not end the session for the new client.
func TestAttachIsFencedByTheResume(t *testing.T) {
	for name, before := range map[string]bool{"the new link knows the session": true, "only the old one does": false} {
		t.Run(name, func(t *testing.T) {
			b, old := idleBackend()
			secret := api.Secret{1}
			b.confirmSession(old, 7, 1, &api.Command{Op: api.OpAttach, Session: 7, Incarnation: 1, Secret: secret},
				mailbox.New(&b.work))
			_, l := idleBackend()
			b.link = l
			b.reattach(b.sessions[7], l)
			at := old
			if before {
				at = l
			}
			r := mailbox.New(&b.work)
			b.confirmSession(at, 7, 2, &api.Command{Op: api.OpAttach, Session: 7, Incarnation: 2, Secret: secret}, r)
			for key := range l.attaches {
				b.deliver(l, wire.Outcome{Outcome: api.Outcome{
					Kind: api.OutcomeResponse, Key: key, Result: api.Result{Status: api.StatusFenced},
				}})
				break
			}
			if s := b.sessions[7]; s == nil || s.ended || isClosed(r) || len(s.readers) != 1 {
				t.Fatalf("the session has ended: %+v", s)
			}
			if again := len(l.attaches) == 1; again == before {
				t.Errorf("attached again: %v", again)
			}
		})
	}
}

func isClosed(m *mailbox.Mailbox) bool {
	select {
	case _, open := <-m.Events():
		return !open
	default:
		return false
	}
}
