package session_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// A value whose outcome is unknown cannot overwrite a later one, which waits until the first is no
// longer in flight.
func TestStaleStoreCannotOverwrite(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		arrives := make(chan struct{})
		l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Body != "first" {
				return pass()
			}
			late := make(chan api.Result, 1)
			go func() { // it is in flight, whatever becomes of its sender
				<-arrives
				r, _ := pass()
				late <- r
			}()
			select {
			case r := <-late:
				return r, nil
			case <-ctx.Done():
				return api.Result{}, errors.Join(sessiontest.ErrLine, ctx.Err())
			}
		}, nil)
		ctx, cancel := context.WithTimeout(w.Ctx, time.Second)
		defer cancel()
		if err := g.Store(ctx, "first"); !errors.Is(err, lockapi.ErrUnknown) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v; want ErrUnknown and the context's error", err)
		}
		other := w.Acquire(c.Mutex("y"))
		if err := other.Store(w.Ctx, "of another lock"); err != nil { // it does not wait
			t.Error(err)
		}
		time.AfterFunc(time.Second, func() { close(arrives) })
		assert.NoError(t, g.Store(w.Ctx, "second"))
		time.Sleep(time.Minute)
		if v := w.Show("x").Stored; v.Value != "second" {
			t.Errorf("got %+v; want the second value", v)
		}
	})
}

// A client that has lost the lock gets ErrLost, and learns whether the value might have been
// stored.
func TestStoreOfALostGrant(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		l.Cut()
		if err := g.Store(w.Ctx, "v"); !errors.Is(err, lockapi.ErrLost) || !errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("it was sent: %v", err)
		}
		if err := g.Store(w.Ctx, "v"); !errors.Is(err, lockapi.ErrLost) || errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("it was not sent: %v", err)
		}
		l.Heal()
		time.Sleep(ttl)

		g = w.Acquire(c.Mutex("x"))
		a, _ := w.Agent()
		l.Behave(nil, func(api.Outcome) bool { return false }) // the loss event is dropped
		if r, err := a.Force(w.Ctx, "x", api.ReservedSession, 0, 0); err != nil || r.Status != api.StatusOK {
			t.Fatalf("got %v, %v; want StatusOK", r, err)
		}
		if err := g.Store(w.Ctx, "v"); !errors.Is(err, lockapi.ErrLost) || errors.Is(err, lockapi.ErrUnknown) || g.Valid() {
			t.Errorf("the service no longer has it: %v, valid %v", err, g.Valid())
		}
		l.Heal()
		if v := w.Show("x").Stored; v != (api.Stored{}) {
			t.Errorf("got %+v; want no value", v)
		}
	})
}

// The response to a store is lost, and then so is the agent's session. The store is not retried,
// because it could overwrite a newer value.
func TestAgentStoresAtMostOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, l := w.Agent()
		b, _ := w.Agent()
		noSession := agent.Beneficiary{}
		grant := w.Gets(a, sessiontest.Request(noSession, "x", 0), api.StatusOK).Grant
		l.Behave(sessiontest.LostAnswer(api.OpStore), func(api.Outcome) bool { return false })
		done := make(chan error, 1)
		go func() {
			_, err := a.Store(w.Ctx, noSession, "x", grant, "one", 0)
			done <- err
		}()
		time.Sleep(time.Second)
		if r, err := b.Store(w.Ctx, noSession, "x", grant, "two", 0); err != nil || r.Status != api.StatusOK {
			t.Errorf("got %+v, %v; want StatusOK", r, err)
		}
		time.Sleep(2 * ttl)
		l.Heal()
		assert.ErrorIs(t, <-done, lockapi.ErrUnknown)
		if v := w.Show("x").Stored; v.Value != "two" {
			t.Errorf("got %+v; want the value two", v)
		}
		if r, err := b.Store(w.Ctx, noSession, "x", grant, "late", 1); err != nil || r.Status != api.StatusLate {
			t.Errorf("got %+v, %v; want StatusLate", r, err)
		}
	})
}

// Store reports why it stored nothing, through a grant or through a context nested in it.
func TestStoreErrors(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		g, reader := w.Acquire(c.Mutex("x")), w.Take(c.RWMutex("r").RAcquire)
		permit := w.Take(c.All(lockapi.Permits("s", 1, 1)).Acquire)
		most := strings.Repeat("v", api.StoredSizeMax)
		for name, test := range map[string]struct{ got, want error }{
			"the largest value":   {c.StoreWithin(kit.GrantContext(g), "x", most), nil},
			"too large":           {g.Store(w.Ctx, most+"v"), lockapi.ErrInvalid},
			"a reader":            {reader.Store(w.Ctx, "v"), lockapi.ErrConflict},
			"within a reader":     {c.StoreWithin(kit.GrantContext(reader), "r", "v"), lockapi.ErrConflict},
			"within a permit":     {c.StoreWithin(kit.GrantContext(permit), "s", "v"), lockapi.ErrConflict},
			"within another lock": {c.StoreWithin(kit.GrantContext(reader), "x", "v"), lockapi.ErrNotHeld},
			"no name":             {c.StoreWithin(kit.GrantContext(g), "", "v"), lockapi.ErrInvalid},
		} {
			if !errors.Is(test.got, test.want) || test.want == lockapi.ErrConflict &&
				!strings.Contains(test.got.Error(), "only the exclusive holder") {
				t.Errorf("%s: %v, want %v", name, test.got, test.want)
			}
		}
		if v, err := c.Load(w.Ctx, "x"); v.Value != most || v.Token != g.Token || err != nil {
			t.Errorf("%d bytes with token %d, %v", len(v.Value), v.Token, err)
		}
		if _, err := c.Load(w.Ctx, ""); !strings.Contains(fmt.Sprint(err), "load the value of: invalid") {
			t.Errorf("got %v; want a text with %q", err, "load the value of: invalid")
		}
	})
}

// A value that was stored counts, even if the grant is released before the response arrives.
func TestStoreRacesWithRelease(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpStore {
				defer w.Release(g)
			}
			return pass()
		}, nil)
		assert.NoError(t, g.Store(w.Ctx, "v"))
	})
}
