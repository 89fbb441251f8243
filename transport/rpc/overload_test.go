package rpc

import (
	"context"
	"errors"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// An OverloadError of the backend reaches the client with its details, for commands and for calls.
func TestBackendOverload(t *testing.T) {
	m := newMachine()
	_, conn := serve(t, m, service.Options{})
	c := dial(t, conn)
	id := c.open(1)
	want := backend.OverloadError{What: "a queue: 7", RetryAfter: 2 * time.Second}
	m.mu.Lock()
	m.fault = func(*api.Command) error { return &want }
	m.mu.Unlock()
	for _, command := range []api.Command{acquire(id, 1, "x"), attach(id, 3, secretOf(1))} {
		if o := c.do(command); o.Refusal != lockdv1.Refusal_REFUSAL_OVERLOADED || o.Overload == nil || *o.Overload != want {
			t.Errorf("got %+v; want an overload with %+v", o, want)
		}
	}
	_, err := lockdv1.NewLockdClient(conn).Inspect(context.Background(), &lockdv1.InspectRequest{})
	full := new(backend.OverloadError)
	if status.Code(err) != codes.ResourceExhausted || !errors.As(wire.ErrorOf(err), &full) || *full != want {
		t.Errorf("got %v, %+v; want ResourceExhausted with %+v", err, full, want)
	}
}

// A client cannot send commands on behalf of others.
func TestCommandsForOthersAreRejected(t *testing.T) {
	withBothBackends(t, func(t *testing.T, m *machine, b backend.Backend) {
		_, conn := serve(t, b, service.Options{})
		c := dial(t, conn)
		id := c.open(1)
		next := acquire(id, 2, "z")
		next.MaxHold = api.Hour
		sessionless, another := next, next
		sessionless.Behalf = api.BehalfNobody
		another.Behalf, another.For = api.BehalfAnother, id+1
		own := api.Command{Op: api.OpRelease, Session: id, Seq: 2, Own: true}
		expiring := api.Command{Op: api.OpStore, Session: id, Seq: 2, Specs: next.Specs, Expires: 1}
		orphaned := api.Command{Op: api.OpClose, Session: id, Seq: 2, Orphaned: true}
		for _, command := range []api.Command{sessionless, another, own, orphaned, expiring} {
			before := m.reached(command.Op)
			if o := c.do(command); o.Result.Status != api.StatusLevel || m.reached(command.Op) != before {
				t.Errorf("%+v reached the backend: %+v", command, o)
			}
		}
	})
}
