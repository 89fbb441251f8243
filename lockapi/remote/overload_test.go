package remote

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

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
