package remote

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
)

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
