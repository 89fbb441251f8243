package agent_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// A client gives up a command that has an expiry. It might retry through another node, so this
// agent stops sending it.
func TestAgentAbandonsExpiringCommand(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, l := w.Agent()
		acquire := []api.Write{{Name: "x", Kind: api.WritePut, Value: "program"}}
		write := func(one api.Write) {
			t.Helper()
			if r, err := a.Write(w.Ctx, "", []api.Write{one}, api.Instant(api.Hour)); err != nil || r.Status != api.StatusOK {
				t.Fatalf("got %+v, %v; want StatusOK", r, err)
			}
		}
		release := func() api.Write {
			return api.Write{Name: "x", Kind: api.WriteDelete, Token: w.Show("x").Holders[0].Token}
		}
		write(acquire[0])
		write(release())
		l.Cut()
		ctx, cancel := context.WithTimeout(w.Ctx, time.Second)
		defer cancel()
		if r, err := a.Write(ctx, "", acquire, api.Instant(api.Hour)); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %+v, %v; want context.DeadlineExceeded", r, err)
		}
		l.Heal()
		time.Sleep(ttl / 2)
		if v := w.Show("x"); len(v.Holders) != 0 {
			t.Errorf("a client that has given up holds the lock: %+v", v)
		}
		write(acquire[0]) // the agent can continue
	})
}

// An outage outlasts the timeout of an HTTP client whose request has a key. Machine time stops
// meanwhile, so Expires does not end the request. If it continued without its client, the lock
// would then be held by no one for an hour.
func TestAgentGivesUpAKeyInAnOutage(t *testing.T) {
	for name, wait := range map[string]time.Duration{"does not wait": 0, "waits": 5 * time.Second} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				a, l := w.Agent()
				w.Gets(a, sessiontest.Request(sessiontest.NoSession, "another", 0), api.StatusOK) // it has a session
				l.Cut()
				r := sessiontest.Request(sessiontest.NoSession, "x", wait)
				r.Key = api.Nonce{Hi: 5, Lo: 6}
				ctx, cancel := context.WithTimeout(w.Ctx, wait+10*time.Second)
				defer cancel()
				if got, err := a.Acquire(ctx, r); !errors.Is(err, lockapi.ErrUnknown) {
					t.Fatalf("got %+v, %v; want ErrUnknown", got, err)
				}
				time.Sleep(time.Minute)
				l.Heal()
				time.Sleep(ttl)
				w.WantIdle("x")
				w.Gets(a, r, api.StatusOK)
			})
		})
	}
}

// A delayed forced release does not end the current holder's hold.
func TestLateForce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, _ := w.Agent()
		w.Gets(a, sessiontest.Request(sessiontest.NoSession, "x", 0), api.StatusOK)
		time.Sleep(time.Second)
		if r, err := a.Force(w.Ctx, "x", 0, 0, api.Instant(1)); err != nil || r.Status != api.StatusLate {
			t.Errorf("got %+v, %v; want StatusLate", r, err)
		}
		if v := w.Show("x"); len(v.Holders) != 1 {
			t.Errorf("released: %+v", v)
		}
	})
}

// A forced release ends all existing holds, however many, and none of those that start as a result.
func TestForceSparesTheNextHolder(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, _ := w.Agent()
		const readers = 200 // two commands end as many
		for range readers {
			r := sessiontest.Request(sessiontest.NoSession, "x", 0)
			r.Specs = []api.LockSpec{backend.Shared("x")}
			w.Gets(a, r, api.StatusOK)
		}
		writer := w.Asks(w.Ctx, a, sessiontest.Request(sessiontest.NoSession, "x", time.Minute))
		synctest.Wait()
		r, err := a.Force(w.Ctx, "x", 0, 0, 0)
		if err != nil || r.Forced() != readers {
			t.Errorf("got %+v, %v; want all %d readers ended", r, err, readers)
		}
		next := <-writer
		if v := w.Show("x"); len(v.Holders) != 1 || v.Holders[0].Token != next.Token || r.Token >= next.Token {
			t.Errorf("%v holds, not the next one, which has %v", v.Holders, next.Token)
		}
	})
}
