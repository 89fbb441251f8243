package remote

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// TestEventsOnNextLink: a grant that happens while the client is disconnected is delivered on
// the next link.
func TestEventsOnNextLink(t *testing.T) {
	w := newWorld(t, 2)
	b, other := w.open(Options{}, 0, 1), w.open(Options{}, 0, 1)
	u, holder := w.user(b, 1), w.user(other, 2)
	events := u.attach()
	for i := range 4 {
		name := fmt.Sprint(i)
		held := holder.do(holder.acquire(name))
		if r := u.do(u.acquire(name)); r.Status != api.StatusQueued {
			t.Fatalf("got %+v; want StatusQueued", r)
		}
		for _, n := range w.nodes {
			n.proxy.SetDown(true)
		}
		if r, err := w.machine.Do(context.Background(), holder.release(held.Grant)); err != nil || r.Status != api.StatusOK {
			t.Fatalf("got %v, %v; want StatusOK", r, err)
		}
		for _, n := range w.nodes {
			n.proxy.SetDown(false)
		}
		for {
			o := <-events
			if o.Kind == api.OutcomeGranted && o.Event == api.EventID(i+1) {
				break
			}
			if o.Event > api.EventID(i+1) {
				t.Fatalf("got %+v; want no event beyond number %d", o, i+1)
			}
		}
	}
}

// TestSessionEndsWhileDisconnected: if a session ends while the client is disconnected, its
// reader gets OutcomeEnded, and its commands are answered with StatusSessionGone.
func TestSessionEndsWhileDisconnected(t *testing.T) {
	w := newWorld(t, 1)
	b := w.open(Options{}, 0)
	u := w.user(b, 1)
	events := u.attach()
	w.nodes[0].setFault(ignoring, nil)
	before := w.nodes[0].commands()
	answer := make(chan api.Result)
	c := u.acquire("x")
	go func() { answer <- u.do(c) }()
	until(t, "the command is sent", func() bool { return w.nodes[0].commands() > before })
	w.nodes[0].proxy.SetDown(true)
	if r, err := w.machine.Do(context.Background(), u.number(api.Command{Op: api.OpClose})); err != nil ||
		r.Status != api.StatusOK {
		t.Fatalf("got %v, %v; want StatusOK", r, err)
	}
	w.nodes[0].setFault(healthy, nil)
	w.nodes[0].proxy.SetDown(false)
	if r := <-answer; r.Status != api.StatusSessionGone {
		t.Errorf("got %+v; want StatusSessionGone", r)
	}
	if o := <-events; o.Kind != api.OutcomeEnded || o.Result.Status != api.StatusSessionGone || o.Key.Session != u.id {
		t.Errorf("got %+v; want the session's end, with StatusSessionGone", o)
	}
	if o, open := <-events; open {
		t.Errorf("got %+v; want a closed channel", o)
	}
	until(t, "the session is removed", func() bool { b.mu.Lock(); defer b.mu.Unlock(); return b.sessions[u.id] == nil })
}

// TestSecondAttach: two readers attach to a session. When the context of one ends, the other
// still gets events.
func TestSecondAttach(t *testing.T) {
	w := newWorld(t, 1)
	b := w.open(Options{}, 0)
	u := w.user(b, 1)
	first := u.attach()
	ctx, cancel := context.WithCancel(context.Background())
	second, err := b.Attach(ctx, backend.Attachment{Session: u.id, Renewal: 2, Secret: u.secret})
	require.NoError(t, err)
	cancel()
	for range second {
	}
	select {
	case o, open := <-first:
		t.Errorf("got %+v, %v; want no event for the first reader", o, open)
	default:
	}
	// Commands of the session still work, also on the next link.
	w.nodes[0].proxy.Reset()
	if r := u.do(u.acquire("x")); r.Status != api.StatusOK {
		t.Errorf("got %+v; want StatusOK", r)
	}
	// An attach's context ends while it is in flight.
	w.nodes[0].setFault(ignoring, nil)
	before := w.nodes[0].commands()
	ctx, cancel = context.WithCancel(context.Background())
	failed := make(chan error)
	go func() {
		_, err := b.Attach(ctx, backend.Attachment{Session: u.id, Renewal: 3, Secret: u.secret})
		failed <- err
	}()
	until(t, "the command is sent", func() bool { return w.nodes[0].commands() > before })
	cancel()
	if err := <-failed; !is(err, lockapi.ErrUnknown, context.Canceled) {
		t.Errorf("got %v; want ErrUnknown and context.Canceled", err)
	}
}

// TestUnusedSessionsAreNotReattached: on a new link only sessions in use are attached, and so
// renewed.
func TestUnusedSessionsAreNotReattached(t *testing.T) {
	w := newWorld(t, 1)
	b := w.open(Options{}, 0)
	idle, used := w.user(b, 1), w.user(b, 2)
	used.attach()
	w.nodes[0].proxy.Reset()
	used.do(used.acquire("x"))
	b.mu.Lock()
	if s := b.sessions[idle.id]; b.link != nil && (s.attachedOn == b.link || s.attachingOn == b.link) {
		t.Error("the session that is not in use is attached, too")
	}
	b.mu.Unlock()
	if r := idle.do(idle.acquire("y")); r.Status != api.StatusOK {
		t.Errorf("got %+v; want StatusOK", r)
	}
}

// TestUnusedSessionsAreRemoved: the number of sessions that are not in use is limited.
func TestUnusedSessionsAreRemoved(t *testing.T) {
	w := newWorld(t, 1)
	b := w.open(Options{}, 0)
	u := w.user(b, 1)
	b.mu.Lock()
	for i := range sessionsKept {
		b.sessions[api.SessionID(1000+i)] = &session{id: api.SessionID(1000 + i), secret: api.Secret{1}}
	}
	b.mu.Unlock()
	w.user(b, 2)
	b.mu.Lock()
	n := len(b.sessions)
	b.mu.Unlock()
	if n > 2 {
		t.Errorf("%d sessions", n)
	}
	if r := u.do(u.acquire("x")); r.Status != api.StatusOK {
		t.Errorf("got %+v; want StatusOK", r)
	}
}

func TestAddressBook(t *testing.T) {
	now := time.Now()
	b := newAddressBook([]string{"a:1", "b:1"})
	if !b.learn("a:1", &lockdv1.Hello{ClusterId: "c", Node: "n1", Addresses: []string{"a:1", "x:1", "y:1"}}) {
		t.Error("the first cluster is refused")
	}
	if b.learn("z:1", &lockdv1.Hello{ClusterId: "d"}) ||
		!b.learn("b:1", &lockdv1.Hello{Node: "n2", Addresses: []string{"x:1", "y:1"}}) {
		t.Error("a node of another cluster is accepted, or one of this cluster refused")
	}
	b.avoid("a:1", now)
	require.Equal(t, []string{"a:1", "b:1", "x:1", "y:1"}, b.endpoints())
	if !b.avoids("a:1", now) || b.avoids("a:1", now.Add(avoidMin)) {
		t.Error("avoided for the wrong time")
	}
	for range 10 {
		b.avoid("a:1", now)
	}
	if !b.avoids("a:1", now.Add(avoidMax-1)) || b.avoids("a:1", now.Add(avoidMax)) {
		t.Error("avoided for the wrong time")
	}
	b.stopAvoiding("a:1")
	if b.avoids("a:1", now) {
		t.Error("still avoided after stopAvoiding")
	}
	for hello, want := range map[*lockdv1.Hello]string{
		{Node: "n1", Leader: "n1", LeaderAddress: "q:1"}: "",
		{Node: "n1"}: "",
		{Node: "n1", Leader: "n2", LeaderAddress: "q:1"}: "b:1", // where it last responded
		{Node: "n2", Leader: "n1", LeaderAddress: "q:1"}: "q:1", // a:1 has failed since
		{Node: "n1", Leader: "n3", LeaderAddress: "q:1"}: "q:1",
	} {
		if got := b.leader(hello); got != want {
			t.Errorf("%v: leader at %q, want %q", hello, got, want)
		}
	}
}

func TestEndpoints(t *testing.T) {
	for _, bad := range [][]string{nil, {""}, {"host"}, {":1"}, {"h:"}, {"h:1", "x"}, make([]string, endpointsMax+1)} {
		if b, err := Open(bad, Options{}); !is(err, lockapi.ErrInvalid) {
			t.Errorf("%v: got %v; want ErrInvalid", bad, err)
			b.Close()
		}
	}
	for raw, good := range map[string]bool{
		"lockd://127.0.0.1:1": true, "lockd://127.0.0.1:1,127.0.0.1:2?spread=1": true, "lockd://[::1]:1/": true,
		"lockd://127.0.0.1:1?spread=0": true, "lockd://127.0.0.1:1?spread=7": false, "lockd://127.0.0.1:1?x=1": false,
		"lockd://127.0.0.1:1?ca=a;spread=1": false, "lockd://127.0.0.1:1?ca=": false, "lockd://127.0.0.1:1?ca=%zz": false,
		"lockd://user@127.0.0.1:1": false, "lockd://127.0.0.1:1/path": false, "lockd://": false,
	} {
		u, err := url.Parse(raw)
		require.NoError(t, err)
		b, err := openURL(context.Background(), u)
		if (err == nil) != good || err != nil && !is(err, lockapi.ErrInvalid) {
			t.Errorf("%s: got %v; want valid: %t", raw, err, good)
		}
		if err == nil {
			b.Close()
		}
	}
}

// A command arrives for an unknown session, so the backend attaches it without a secret. Meanwhile
// a caller attaches with the right secret. The refusal of the first attach must then be ignored.
func TestSecretBecomesKnown(t *testing.T) {
	b, l := idleBackend()
	c := api.Command{Op: api.OpRelease, Session: 7, Seq: 1}
	a, err := b.start(&c)
	if err != nil || a.State.sentOn != nil || len(l.attaches) != 1 {
		t.Fatalf("got %+v, %v; want the command to wait for one attach", a, err)
	}
	b.mu.Lock()
	b.confirmSession(l, 7, &api.Command{Op: api.OpAttach, Session: 7, Secret: api.Secret{1}}, nil)
	b.mu.Unlock()
	for key := range l.attaches {
		b.deliver(l, wire.Outcome{Outcome: api.Outcome{
			Kind: api.OutcomeResponse, Key: key, Result: api.Result{Status: api.StatusBadSecret},
		}})
		if a.done || a.State.sentOn != l {
			t.Errorf("got %+v; want it pending on the link", a)
		}
	}
	// After a link change, refusals on the old link are ignored, but responses are not.
	b.link = &link{out: wire.NewPacker(), attaches: make(map[api.Key]pendingAttach)}
	b.mu.Lock()
	b.reattach(a.State.session, b.link)
	b.mu.Unlock()
	answer := func(by *link, refusal lockdv1.Refusal, s api.Status) {
		b.deliver(by, wire.Outcome{
			Refusal: refusal, Outcome: api.Outcome{Kind: api.OutcomeResponse, Key: c.Key(), Result: api.Result{Status: s}},
		})
	}
	a.State.sentOn = b.link
	answer(l, lockdv1.Refusal_REFUSAL_UNKNOWN, 0)
	if a.done || a.State.sentOn != b.link {
		t.Errorf("got %+v; want it pending on the new link", a)
	}
	answer(l, 0, api.StatusNotHeld)
	if !a.done || a.result.Status != api.StatusNotHeld {
		t.Errorf("got %+v; want StatusNotHeld", a)
	}
}

// Only a limited number of opens are in flight. A caller that gives up before its open is sent gets
// ErrUnavailable.
func TestOpensAreLimited(t *testing.T) {
	w := newWorld(t, 1)
	b := w.open(Options{}, 0)
	b.openSlots = make(chan struct{}, 3)
	until(t, "connected", func() bool { return b.connectedTo() != "" })
	w.nodes[0].setFault(ignoring, nil)
	before := w.nodes[0].commands()
	ctx, cancel := context.WithCancel(t.Context())
	sent := make(chan bool)
	const opens = 20
	for i := range opens {
		go func() {
			_, err := b.Do(ctx, api.Command{
				Op: api.OpOpen, Nonce: api.Nonce{Hi: uint64(i)}, Secret: api.Secret{1}, TTL: api.Hour,
			})
			if !errors.Is(err, context.Canceled) ||
				errors.Is(err, lockapi.ErrUnknown) == errors.Is(err, lockapi.ErrUnavailable) {
				t.Errorf("got %v; want context.Canceled, and either ErrUnknown or ErrUnavailable", err)
			}
			sent <- errors.Is(err, lockapi.ErrUnknown)
		}()
	}
	until(t, "three opens are sent", func() bool { return w.nodes[0].commands() >= before+3 })
	cancel()
	all := 0
	for range opens {
		if <-sent {
			all++
		}
	}
	if all != 3 {
		t.Errorf("%d opens were sent", all)
	}
}

// TestOpensWaitForOverdueCommands: no session is opened while commands of others are overdue. A
// caller that gives up meanwhile gets ErrUnavailable.
func TestOpensWaitForOverdueCommands(t *testing.T) {
	b, l := idleBackend()
	b.ctx, b.log, b.openSlots = t.Context(), slog.New(slog.DiscardHandler), make(chan struct{}, 1)
	first := openCommand(1)
	for range 2 { // the second caller makes it overdue
		if _, err := b.start(&first); err != nil {
			t.Fatal(err)
		}
		l.received.Add(1) // otherwise the node seems hung, and the link is replaced
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := b.waitToOpen(ctx); !is(err, lockapi.ErrUnavailable, context.DeadlineExceeded) ||
		errors.Is(err, lockapi.ErrUnknown) {
		t.Fatalf("open while a command is overdue: %v", err)
	}
	answer := api.Outcome{
		Kind: api.OutcomeResponse, Key: first.Key(), Result: api.Result{Status: api.StatusOK, Session: 7},
	}
	b.deliver(l, wire.Outcome{Outcome: answer})
	done, err := b.waitToOpen(t.Context())
	require.NoError(t, err, "open after it is answered")
	done()
}
