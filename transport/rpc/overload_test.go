package rpc

import (
	"context"
	"errors"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/serving/service"
	"github.com/lockd-io/lockd/internal/wire"
	"github.com/lockd-io/lockd/internal/wire/lockdv1"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// An OverloadError of the backend reaches the client with its details, for commands and for calls.
func TestBackendOverload(t *testing.T) {
	m := newMachine()
	_, conn := serve(t, m, service.Options{})
	c := dial(t, conn)
	id := c.open(1)
	want := lockapi.OverloadError{What: "a queue: 7", RetryAfter: 2 * time.Second}
	m.mu.Lock()
	m.fault = func(*api.Command) error { return &want }
	m.mu.Unlock()
	for _, command := range []api.Command{acquire(id, 1, "x"), attach(id, 3, secretOf(1))} {
		if o := c.do(command); o.Refusal != lockdv1.Refusal_REFUSAL_OVERLOADED || o.Overload == nil || *o.Overload != want {
			t.Errorf("%+v", o)
		}
	}
	_, err := lockdv1.NewLockdClient(conn).Inspect(context.Background(), &lockdv1.InspectRequest{})
	full := new(lockapi.OverloadError)
	if status.Code(err) != codes.ResourceExhausted || !errors.As(wire.ErrorOf(err), &full) || *full != want {
		t.Errorf("%v, %+v", err, full)
	}
}

// A resume needs the session's secret, and allows further commands of the session on the stream. A
// client cannot send commands on behalf of others.
func TestResume(t *testing.T) {
	withBothBackends(t, func(t *testing.T, m *machine, b backend.Backend) {
		_, conn := serve(t, b, service.Options{})
		old := dial(t, conn)
		id := old.open(1)
		old.do(acquire(id, 1, "x"))
		c := dial(t, conn)
		resume := api.Command{Op: api.OpResume, Session: id, Secret: secretOf(2), Nonce: api.Nonce{Hi: 5}}
		if o := c.do(resume); o.Result.Status != api.StatusBadSecret {
			t.Errorf("the wrong secret: %+v", o)
		}
		next := api.Command{Op: api.OpRenew, Session: id, Incarnation: 2, Seq: 1}
		if o := c.do(next); o.Refusal != lockdv1.Refusal_REFUSAL_NOT_ATTACHED {
			t.Errorf("accepted without the secret: %+v", o)
		}
		resume.Secret = secretOf(1)
		o := c.do(resume)
		if r := o.Result; r.Status != api.StatusOK || r.Session != id || r.Incarnation != 2 || r.Value != 2 {
			t.Errorf("%+v", o)
		}
		if o := c.do(next); o.Result.Status != api.StatusOK {
			t.Errorf("after the resume: %+v", o)
		}
		if o := old.do(acquire(id, 2, "y")); o.Result.Status != api.StatusFenced {
			t.Errorf("the previous incarnation: %+v", o)
		}
		next = acquire(id, 2, "z")
		next.Incarnation, next.MaxHold = 2, api.Hour
		sessionless, another := next, next
		sessionless.Behalf = api.BehalfNobody
		another.Behalf, another.For = api.BehalfAnother, id+1
		own := api.Command{Op: api.OpRelease, Session: id, Incarnation: 2, Seq: 2, Own: true}
		expiring := api.Command{Op: api.OpStore, Session: id, Incarnation: 2, Seq: 2, Specs: next.Specs, Expires: 1}
		for _, command := range []api.Command{sessionless, another, own, expiring} {
			before := m.reached(command.Op)
			if o := c.do(command); o.Result.Status != api.StatusLevel || m.reached(command.Op) != before {
				t.Errorf("%+v reached the backend: %+v", command, o)
			}
		}
	})
}
