package remote

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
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

// If a node responds that a command's outcome is unknown, a caller that gives up gets ErrUnknown.
func TestUnknownRefusal(t *testing.T) {
	for refusal, unknown := range map[lockdv1.Refusal]bool{
		lockdv1.Refusal_REFUSAL_UNKNOWN: true, lockdv1.Refusal_REFUSAL_UNAVAILABLE: false,
	} {
		b, l := idleBackend()
		a := &call{State: callState{sentOn: l}}
		b.handleRefusal(l, a, &wire.Outcome{Refusal: refusal}, nil)
		if a.State.mayHaveEffect() != unknown {
			t.Errorf("%v: mayHaveEffect returns %t", refusal, a.State.mayHaveEffect())
		}
	}
}
