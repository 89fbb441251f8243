package remote

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// Whether the endpoints belong to different clusters may change at any time. Meanwhile an open
// either fails with the error or is sent, and never neither.
func TestOpenDuringClusterConflict(t *testing.T) {
	b, _ := idleBackend()
	mixed := error(&ClustersError{})
	over, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case <-over:
				return
			default:
				b.book.conflict.Store(&mixed)
				b.book.conflict.Store(nil)
			}
		}
	}()
	refused, sent := 0, 0
	for n := uint64(1); refused < 50_000 || sent < 1000; n++ {
		c := openCommand(n)
		switch a, err := b.start(&c); {
		case a.call == nil && errors.Is(err, lockapi.ErrInvalid):
			refused++
		case a.call != nil && err == nil:
			sent++
		default:
			t.Fatalf("got %+v, %v; want an open that is either rejected or sent", a, err)
		}
	}
	close(over)
	<-done
}

// If a node does not know an attached session, the session is reattached before the command is
// resent.
func TestAttachAfterRefusal(t *testing.T) {
	b, l := idleBackend()
	b.confirmSession(l, 7, &api.Command{Op: api.OpAttach, Session: 7, Secret: api.Secret{1}}, nil)
	c := api.Command{Op: api.OpRelease, Session: 7, Seq: 1}
	a, err := b.start(&c)
	if err != nil || a.State.sentOn != l || len(l.attaches) != 0 {
		t.Fatalf("got %+v, %v; want it sent on the link, without an attach", a, err)
	}
	refusal := wire.Outcome{
		Refusal: lockdv1.Refusal_REFUSAL_NOT_ATTACHED, Outcome: api.Outcome{Kind: api.OutcomeResponse, Key: c.Key()},
	}
	b.deliver(l, refusal)
	if a.State.sentOn != nil || len(l.attaches) != 1 {
		t.Fatalf("refused: sent %t, %d attaches", a.State.sentOn != nil, len(l.attaches))
	}
	for key := range l.attaches {
		attached := wire.Outcome{Outcome: api.Outcome{
			Kind: api.OutcomeResponse, Key: key, Result: api.Result{Status: api.StatusOK},
		}}
		b.deliver(l, attached)
		if a.State.sentOn != l {
			t.Error("the session is attached, but the command is not sent")
		}
	}
}

// A node that does not support opening sessions says nothing about whether an earlier node executed
// the open.
func TestUnsupportedAfterUnknown(t *testing.T) {
	for _, unknown := range []bool{false, true} {
		b, l := idleBackend()
		c := openCommand(1)
		a, err := b.start(&c)
		if err != nil || a.State.sentOn != l {
			t.Fatalf("got %+v, %v; want it sent on the link", a, err)
		}
		a.State.unknown = unknown
		refusal := wire.Outcome{
			Refusal: lockdv1.Refusal_REFUSAL_NOT_ATTACHED, Outcome: api.Outcome{Kind: api.OutcomeResponse, Key: c.Key()},
		}
		b.deliver(l, refusal)
		if !a.done || !is(a.err, lockapi.ErrUnsupported) || errors.Is(a.err, lockapi.ErrUnknown) != unknown {
			t.Errorf("after unknown %t: %v", unknown, a.err)
		}
	}
}

// A command that is retried within urgentWithin is urgent.
func TestEarlyRetryIsUrgent(t *testing.T) {
	for _, soon := range []bool{true, false} {
		b, l := idleBackend()
		l.progress.checkScheduled = true
		c := openCommand(1)
		a, err := b.start(&c)
		require.NoError(t, err)
		if !soon {
			a.State.started -= urgentWithin
		}
		if _, err := b.start(&c); err != nil || len(l.progress.overdue) != 1 || l.progress.overdue[0].urgent != soon {
			t.Errorf("soon %t: %+v, %v", soon, l.progress.overdue, err)
		}
	}
}

// If a session is reattached on the same link, its commands are not resent.
func TestSentOncePerLink(t *testing.T) {
	b, l := idleBackend()
	attach := api.Command{Op: api.OpAttach, Session: 7, Secret: api.Secret{1}}
	b.confirmSession(l, 7, &attach, nil)
	c := api.Command{Op: api.OpRelease, Session: 7, Seq: 1}
	a, err := b.start(&c)
	sent := l.out.Size()
	if err != nil || a.State.sentOn != l || sent == 0 {
		t.Fatalf("got %+v, %v; want it sent on the link", a, err)
	}
	b.confirmSession(l, 7, &attach, nil)
	if l.out.Size() != sent {
		t.Error("the command is sent twice")
	}
}

// A session without a known secret is removed when the last caller of its commands gives up.
func TestUnknownSessionIsRemoved(t *testing.T) {
	b, _ := idleBackend()
	c := api.Command{Op: api.OpRelease, Session: 7, Seq: 1}
	var callers [2]*probe
	for i := range callers {
		var err error
		callers[i], err = b.start(&c)
		require.NoError(t, err)
	}
	for left := 1; left >= 0; left-- {
		if b.withdraw(callers[left].ticket, context.Canceled) == nil || len(b.sessions) != left {
			t.Errorf("%d callers, %d sessions", left, len(b.sessions))
		}
	}
}
