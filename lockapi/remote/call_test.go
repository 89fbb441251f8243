package remote

import (
	"errors"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/transport/wire"
	"github.com/lockd-io/lockd/transport/wire/lockdv1"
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
		switch a, err := b.startCall(&c, nil); {
		case a == nil && errors.Is(err, lockapi.ErrInvalid):
			refused++
		case a != nil && err == nil:
			sent++
		default:
			t.Fatalf("%+v, %v", a, err)
		}
	}
	close(over)
	<-done
}

// A recycled call keeps nothing of the earlier command.
func TestRecycledCallIsEmpty(t *testing.T) {
	b, l := idleBackend()
	full := &lockapi.OverloadError{}
	a := &call{
		commandState: commandState{command: openCommand(1), started: time.Second, sentOn: l, sentAt: linkTime{1, 1}, unknown: true, overload: full},
		key:          fsm.Key{Seq: 1}, session: &session{}, reader: &reader{},
		done: true, result: fsm.Result{Index: 1}, err: full, ready: make(chan struct{}, 1),
	}
	a.prev, a.next, a.nextWaiter = a, a, a
	ready := a.ready
	b.recycle(a)
	if a.mayHaveEffect() || a.command.Op != 0 || a.started != 0 || a.sentAt != (linkTime{}) || a.overload != nil || a.key != (fsm.Key{}) || a.session != nil ||
		a.reader != nil || a.prev != nil || a.next != nil || a.nextWaiter != nil || a.done || a.result != (fsm.Result{}) || a.err != nil || a.ready != ready {
		t.Errorf("%+v", a)
	}
}

// A repeated command may have later acknowledgements. Any other difference makes it another
// command.
func TestSameCommand(t *testing.T) {
	c := fsm.Command{Op: fsm.OpAcquire, Session: 7, Incarnation: 1, Seq: 3, Wait: fsm.Hour, Specs: []fsm.LockSpec{{Name: "x", Kind: fsm.KindLock, Mode: fsm.Exclusive}}}
	later := c
	later.Mark, later.Seen = 2, 5
	if !sameCommand(&c, &later) {
		t.Error("with later acknowledgements it is another command")
	}
	for name, change := range map[string]func(*fsm.Command){
		"wait":  func(c *fsm.Command) { c.Wait = 0 },
		"owner": func(c *fsm.Command) { c.Owner = "somebody else" },
		"name":  func(c *fsm.Command) { c.Specs = []fsm.LockSpec{{Name: "y", Kind: fsm.KindLock, Mode: fsm.Exclusive}} },
		"mode":  func(c *fsm.Command) { c.Specs = []fsm.LockSpec{{Name: "x", Kind: fsm.KindLock, Mode: fsm.Shared}} },
		"op":    func(c *fsm.Command) { c.Op, c.Specs = fsm.OpRelease, nil },
	} {
		other := c
		if change(&other); sameCommand(&c, &other) {
			t.Errorf("with another %s it is the same command", name)
		}
	}
}

// If a node does not know an attached session, for example after a resume elsewhere, the
// session is attached again before the command is sent again.
func TestAttachAfterRefusal(t *testing.T) {
	b, l := idleBackend()
	b.confirmSession(l, 7, 1, &fsm.Command{Op: fsm.OpAttach, Session: 7, Incarnation: 1, Secret: fsm.Secret{1}}, nil)
	c := fsm.Command{Op: fsm.OpRelease, Session: 7, Incarnation: 1, Seq: 1}
	a, err := b.startCall(&c, nil)
	if err != nil || a.sentOn != l || len(l.attaches) != 0 {
		t.Fatalf("%+v, %v", a, err)
	}
	refusal := wire.Outcome{Refusal: lockdv1.Refusal_REFUSAL_NOT_ATTACHED, Outcome: fsm.Outcome{Kind: fsm.OutcomeResponse, Key: c.Key()}}
	if b.receive(l, []wire.Outcome{refusal}, nil); a.sentOn != nil || len(l.attaches) != 1 {
		t.Fatalf("refused: sent %t, %d attaches", a.sentOn != nil, len(l.attaches))
	}
	for key := range l.attaches {
		attached := wire.Outcome{Outcome: fsm.Outcome{Kind: fsm.OutcomeResponse, Key: key, Result: fsm.Result{Status: fsm.StatusOK}}}
		if b.receive(l, []wire.Outcome{attached}, nil); a.sentOn != l {
			t.Error("the session is attached, but the command is not sent")
		}
	}
}

// If a node does not let clients open sessions, that does not say whether an earlier node has
// executed the open.
func TestUnsupportedAfterUnknown(t *testing.T) {
	for _, unknown := range []bool{false, true} {
		b, l := idleBackend()
		c := openCommand(1)
		a, err := b.startCall(&c, nil)
		if err != nil || a.sentOn != l {
			t.Fatalf("%+v, %v", a, err)
		}
		a.unknown = unknown
		refusal := wire.Outcome{Refusal: lockdv1.Refusal_REFUSAL_NOT_ATTACHED, Outcome: fsm.Outcome{Kind: fsm.OutcomeResponse, Key: c.Key()}}
		woken := b.receive(l, []wire.Outcome{refusal}, nil)
		if len(woken) != 1 || !is(a.err, lockapi.ErrUnsupported) || errors.Is(a.err, lockapi.ErrUnknown) != unknown {
			t.Errorf("after unknown %t: %v", unknown, a.err)
		}
	}
}

// A command that is repeated within urgentWithin is urgent.
func TestRepeatIsUrgent(t *testing.T) {
	for _, soon := range []bool{true, false} {
		b, l := idleBackend()
		l.progress.checkPlanned = true
		c := openCommand(1)
		a, err := b.startCall(&c, nil)
		if err != nil {
			t.Fatal(err)
		}
		if !soon {
			a.started -= urgentWithin
		}
		if _, err := b.startCall(&c, nil); err != nil || len(l.progress.overdue) != 1 || l.progress.overdue[0].urgent != soon {
			t.Errorf("soon %t: %+v, %v", soon, l.progress.overdue, err)
		}
	}
}

// An overloaded node refuses a command. The first caller gives up, and its call is recycled.
// The command is sent again for the second caller.
func TestRetryForSecondCaller(t *testing.T) {
	b, l := idleBackend()
	c := openCommand(1)
	first, err := b.startCall(&c, nil)
	if err != nil || first.sentOn != l {
		t.Fatalf("%+v, %v", first, err)
	}
	refusal := wire.Outcome{
		Refusal: lockdv1.Refusal_REFUSAL_OVERLOADED, Overload: &lockapi.OverloadError{RetryAfter: 100 * time.Millisecond},
		Outcome: fsm.Outcome{Kind: fsm.OutcomeResponse, Key: c.Key()},
	}
	b.receive(l, []wire.Outcome{refusal}, nil)
	second, err := b.startCall(&c, nil)
	if err != nil {
		t.Fatal(err)
	}
	b.cancelCall(first)
	b.recycle(first)
	before := l.out.Size()
	until(t, "the command is sent again", func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		return l.out.Size() > before || second.sentOn != nil
	})
	b.mu.Lock()
	defer b.mu.Unlock()
	if second.sentOn != l || first.sentOn != nil {
		t.Errorf("sent for the second caller: %t; for the first: %t", second.sentOn == l, first.sentOn != nil)
	}
}

// If a session is attached again on the same link, its commands are not sent again.
func TestSentOncePerLink(t *testing.T) {
	b, l := idleBackend()
	attach := fsm.Command{Op: fsm.OpAttach, Session: 7, Incarnation: 1, Secret: fsm.Secret{1}}
	b.confirmSession(l, 7, 1, &attach, nil)
	c := fsm.Command{Op: fsm.OpRelease, Session: 7, Incarnation: 1, Seq: 1}
	a, err := b.startCall(&c, nil)
	sent := l.out.Size()
	if err != nil || a.sentOn != l || sent == 0 {
		t.Fatalf("%+v, %v", a, err)
	}
	if b.confirmSession(l, 7, 1, &attach, nil); l.out.Size() != sent {
		t.Error("the command is sent twice")
	}
}

// A session without a known secret is removed when the last caller of its commands gives up.
func TestUnknownSessionIsRemoved(t *testing.T) {
	b, _ := idleBackend()
	c := fsm.Command{Op: fsm.OpRelease, Session: 7, Incarnation: 1, Seq: 1}
	for range 2 {
		if a, err := b.startCall(&c, nil); err != nil || a == nil {
			t.Fatal(err)
		}
	}
	for left := 1; left >= 0; left-- {
		if b.cancelCall(b.inflight[c.Key()]); len(b.sessions) != left {
			t.Errorf("%d callers, %d sessions", left, len(b.sessions))
		}
	}
}
