package remote

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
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

// Three callers wait for the same command, and the first and last give up. Both get ErrUnknown if
// the command may have taken effect, even though it was only sent for the first. The remaining
// caller gets the response over the next link.
func TestSecondCallerInheritsUnknown(t *testing.T) {
	for refusal, unknown := range map[lockdv1.Refusal]bool{
		lockdv1.Refusal_REFUSAL_UNKNOWN: true, lockdv1.Refusal_REFUSAL_UNAVAILABLE: false,
	} {
		b, l := idleBackend()
		c := openCommand(1)
		response := api.Outcome{Kind: api.OutcomeResponse, Key: c.Key()}
		first, _ := b.start(&c)
		b.deliver(l, wire.Outcome{Outcome: response, Refusal: refusal})
		stays, _ := b.start(&c)
		last, _ := b.start(&c)
		for _, p := range []*probe{first, last} {
			err := b.withdraw(p.ticket, context.Canceled)
			if !is(err, context.Canceled) || is(err, backend.ErrUnknown) != unknown ||
				is(err, backend.ErrUnavailable) == unknown {
				t.Errorf("%v: a caller that gives up: %v", refusal, err)
			}
		}
		_, b.link = idleBackend()
		b.send(stays.call)
		if b.link.out.Size() == 0 {
			t.Errorf("%v: the command was not resent", refusal)
		}
		response.Result.Status = api.StatusOK
		b.deliver(b.link, wire.Outcome{Outcome: response})
		if first.done || last.done || stays.err != nil || stays.result.Status != api.StatusOK {
			t.Errorf("%v: the caller that stays: %+v", refusal, stays)
		}
	}
}

// TestEndedContext: if the context has ended before the call, nothing is sent, and the error
// says so.
func TestEndedContext(t *testing.T) {
	w := newWorld(t, 1)
	b := w.open(Options{}, 0)
	u := w.user(b, 1)
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	for range 50 {
		if _, err := b.Do(ctx, u.acquire("x")); !is(err, lockapi.ErrUnavailable, context.Canceled) ||
			errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("got %v; want ErrUnavailable and context.Canceled, and not ErrUnknown", err)
		}
	}
	u.do(u.release(1 << 40)) // comes after whatever was sent before
	if v, err := w.machine.Inspect(t.Context(), backend.Query{Name: "x"}); err != nil || v.Locks[0].Kind != 0 {
		t.Errorf("an acquire was sent: %+v, %v", v, err)
	}
}

// isRefused reports whether c is pending and waiting to be resent.
func (b *Backend) isRefused(c api.Command) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	a := b.pending.Get(c.Key())
	return a != nil && a.State.sentOn == nil
}

func TestCommandAboveTheFrameSizeIsNotSent(t *testing.T) {
	b, _ := idleBackend()
	c := openCommand(1)
	c.Label = strings.Repeat("l", wire.FrameSizeMax)
	_, err := b.submit(&c, nil, func(api.Key, api.Result, error) {})
	require.ErrorIs(t, err, backend.ErrInvalid)
	assert.Empty(t, b.takeSent(t))
}

func TestRefusalOfALaterBuildFailsOnlyItsCall(t *testing.T) {
	b, l := idleBackend()
	c := openCommand(1)
	p, err := b.start(&c)
	require.NoError(t, err)
	response := api.Outcome{Kind: api.OutcomeResponse, Key: c.Key()}
	b.deliver(l, wire.Outcome{Refusal: 99, Reason: "why", Outcome: response})
	assert.ErrorIs(t, p.err, backend.ErrUnknown)
	assert.ErrorContains(t, p.err, "why")
	assert.False(t, l.isFaulty(), "the link is replaced")
}

// An overload error tells the caller that the command had no effect and when to retry. The client
// stays with the node.
func TestOverloadIsReported(t *testing.T) {
	w := newWorld(t, 1)
	b := w.open(Options{}, 0)
	u := w.user(b, 1)
	events := u.attach()
	linked := b.connectedTo()
	const wait = 300 * time.Millisecond
	want := backend.OverloadError{What: "a queue: 1", RetryAfter: wait}
	w.nodes[0].setFault(healthy, &want)
	full, c := new(backend.OverloadError), u.acquire("x")
	_, err := b.Do(t.Context(), c)
	if !is(err, backend.ErrUnavailable) || !errors.As(err, &full) || *full != want || errors.Is(err, backend.ErrUnknown) {
		t.Errorf("refused: %v", err)
	}
	w.nodes[0].setFault(healthy, nil)
	if r := u.do(c); r.Status != api.StatusOK {
		t.Errorf("got %+v; want StatusOK", r)
	}
	if b.connectedTo() != linked {
		t.Error("the client has changed the node")
	}
	select {
	case o, open := <-events:
		t.Errorf("the session got event %+v, %v; want none", o, open)
	default:
	}
	w.nodes[0].setFault(healthy, full)
	ctx, cancel := context.WithTimeout(context.Background(), wait/2)
	defer cancel()
	if _, err := b.Inspect(ctx, backend.Query{Name: "x"}); !is(err, lockapi.ErrUnavailable, context.DeadlineExceeded) {
		t.Errorf("inspect: %v", err)
	}
}

// A Client retries an acquire that an overloaded node has refused. If it gives up first, the error
// says why, and that the acquire has no effect.
func TestClientRetriesAfterOverload(t *testing.T) { synctest.Test(t, testClientRetriesAfterOverload) }

func testClientRetriesAfterOverload(t *testing.T) {
	n, b := standaloneNode(t)
	client, err := lockapi.New(b, lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	_, err = client.Mutex("first").Acquire(t.Context())
	require.NoError(t, err)
	n.setFault(refusingAcquires, &backend.OverloadError{What: "a queue: 1", RetryAfter: time.Minute})
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_, err = client.Mutex("x").Acquire(ctx)
	if !is(err, backend.ErrOverloaded, context.DeadlineExceeded) || errors.Is(err, backend.ErrUnknown) {
		t.Errorf("gave up: %v", err)
	}
	n.setFault(refusingAcquires, &backend.OverloadError{What: "a queue: 1", RetryAfter: time.Millisecond})
	before, acquired := n.commands(), make(chan error)
	go func() {
		_, err := client.Mutex("x").Acquire(t.Context())
		acquired <- err
	}()
	until(t, "the acquire is retried", func() bool { return n.commands() > before+1 })
	n.setFault(healthy, nil)
	assert.NoError(t, <-acquired)
}

func TestRetriedReadIsDiagnosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, b := standaloneNode(t)
		_, err := b.Inspect(t.Context(), backend.Query{Name: "x"})
		require.NoError(t, err)
		n.setFault(healthy, backend.Overloaded("widgets", 7))
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err = b.Inspect(ctx, backend.Query{Name: "x"})
		require.ErrorContains(t, err, "widgets: 7")
		require.ErrorContains(t, b.Diagnose(), "widgets: 7")
		n.setFault(healthy, nil)
		time.Sleep(5 * time.Second)
		require.NoError(t, b.Diagnose())
	})
}

// A client can neither act on behalf of others nor send node-only commands.
func TestNoBehalf(t *testing.T) {
	w := newWorld(t, 1)
	b := w.open(Options{}, 0)
	u := w.user(b, 1)
	c := u.acquire("x")
	c.Behalf, c.MaxHold = api.BehalfNobody, api.Hour
	_, err := b.Do(context.Background(), c)
	assert.ErrorIs(t, err, lockapi.ErrUnsupported)
	for _, op := range []api.Op{api.OpRead, api.OpTakeover, api.OpLevel} {
		if _, err := b.Do(context.Background(), api.Command{Op: op}); !errors.Is(err, lockapi.ErrUnsupported) {
			t.Errorf("op %d: %v", op, err)
		}
	}
}

// The leader executes an acquire, and the connection breaks before the response. The next node
// rejects the retry. A caller that then gives up gets ErrUnknown, although the last node did
// nothing.
func TestRefusalAfterUnknown(t *testing.T) {
	for _, refusal := range []error{lockapi.ErrUnavailable,
		&backend.OverloadError{What: "a queue: 1", RetryAfter: time.Minute}} {
		w := newWorld(t, 2)
		b := w.open(Options{}, 0, 1)
		u := w.user(b, 1)
		first, second := w.nodes[0], w.nodes[1]
		until(t, "connected to the leader", func() bool { return b.connectedTo() == "n0" })
		refused := second.commands()
		second.setFault(refusingAcquires, refusal) // first, since the client soon leaves a silent node
		first.setFault(notResponding, nil)
		c, before := u.acquire("x"), first.commands()
		ctx, cancel := context.WithCancel(context.Background())
		failed := make(chan error)
		go func() {
			_, err := b.Do(ctx, c)
			failed <- err
		}()
		until(t, "the command is sent", func() bool { return first.commands() > before })
		first.proxy.SetDown(true)
		if !errors.Is(refusal, backend.ErrOverloaded) { // otherwise Do returns on its own
			until(t, "the command is refused", func() bool { return second.commands() > refused && b.isRefused(c) })
			cancel()
		}
		if err := <-failed; !is(err, backend.ErrUnknown) || errors.Is(err, backend.ErrUnavailable) {
			t.Errorf("refused with %v: %v", refusal, err)
		}
		cancel()
		second.setFault(healthy, nil)
		if r := u.do(c); r.Status != api.StatusOK {
			t.Errorf("repeated: %+v", r)
		}
	}
}
