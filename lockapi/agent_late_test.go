package lockapi_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A client gives up a command that expires. It may send it again through another node, so that this agent does not send it any more.
func TestAgentGivesUpWhatExpires(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, l := w.agent()
		acquire := []fsm.Write{{Name: "x", Kind: fsm.WritePut, Value: "program"}}
		write := func(one fsm.Write) {
			t.Helper()
			if r, err := a.Write(w.ctx, "", []fsm.Write{one}, fsm.Instant(fsm.Hour)); err != nil || r.Status != fsm.StatusOK {
				t.Fatalf("%+v, %v", r, err)
			}
		}
		release := func() fsm.Write {
			return fsm.Write{Name: "x", Kind: fsm.WriteDelete, Token: w.show("x").Holders[0].Token}
		}
		write(acquire[0])
		write(release())
		l.cut()
		ctx, cancel := context.WithTimeout(w.ctx, time.Second)
		defer cancel()
		if r, err := a.Write(ctx, "", acquire, fsm.Instant(fsm.Hour)); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("%+v, %v", r, err)
		}
		l.heal()
		time.Sleep(ttl / 2)
		if v := w.show("x"); len(v.Holders) != 0 {
			t.Errorf("a client that has given up holds the lock: %+v", v)
		}
		write(acquire[0]) // the agent can go on
	})
}

// An outage is longer than the patience of a client of HTTP, whose request has a key. Machine time stands still meanwhile, so Expires does not end
// the request, which continues without its client: afterwards nobody would have the lock, for an hour.
func TestAgentGivesUpAKeyInAnOutage(t *testing.T) {
	for name, wait := range map[string]time.Duration{"does not wait": 0, "waits": 5 * time.Second} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				a, l := w.agent()
				w.gets(a, request(nobody, "another", 0), fsm.StatusOK) // it has a session
				l.cut()
				r := request(nobody, "x", wait)
				r.Key = fsm.Nonce{Hi: 5, Lo: 6}
				ctx, cancel := context.WithTimeout(w.ctx, wait+10*time.Second)
				defer cancel()
				if got, err := a.Acquire(ctx, r); !errors.Is(err, lockapi.ErrUnknown) {
					t.Fatalf("%+v, %v", got, err)
				}
				time.Sleep(time.Minute)
				l.heal()
				time.Sleep(ttl)
				w.wantIdle("x")
				w.gets(a, r, fsm.StatusOK)
			})
		})
	}
}

// An operator's order that comes too late does not end the hold of who has the lock by now.
func TestLateForce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, _ := w.agent()
		w.gets(a, request(nobody, "x", 0), fsm.StatusOK)
		time.Sleep(time.Second)
		if r, err := a.Force(w.ctx, "x", 0, 0, fsm.Instant(1)); err != nil || r.Status != fsm.StatusLate {
			t.Errorf("%+v, %v", r, err)
		}
		if v := w.show("x"); len(v.Holders) != 1 {
			t.Errorf("released: %+v", v)
		}
	})
}

// An operator's order ends all holds that there are, however many, and none of those that begin because of that.
func TestForceSparesTheNextHolder(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		a, _ := w.agent()
		const readers = 200 // two commands end as many
		for range readers {
			r := request(nobody, "x", 0)
			r.Specs = []fsm.LockSpec{backend.Shared("x")}
			w.gets(a, r, fsm.StatusOK)
		}
		writer := w.asks(w.ctx, a, request(nobody, "x", time.Minute))
		synctest.Wait()
		r, err := a.Force(w.ctx, "x", 0, 0, 0)
		if err != nil || r.Value != readers {
			t.Errorf("%+v, %v", r, err)
		}
		next := <-writer
		if v := w.show("x"); len(v.Holders) != 1 || v.Holders[0].Token != next.Token || r.Token >= next.Token {
			t.Errorf("%v holds, not the next one, which has %v", v.Holders, next.Token)
		}
	})
}
