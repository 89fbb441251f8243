package lockapi_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

func TestHoldAndRelease(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		m := c.Mutex("jobs")
		g := w.Acquire(m)
		if g.Token == 0 || g.Name != "jobs" || g.Count() != 1 {
			t.Errorf("grant %+v", g)
		}
		if v := w.Show("jobs"); len(v.Holders) != 1 || v.Holders[0].Token != api.Token(g.Token) ||
			v.Holders[0].Session != api.SessionID(c.Session()) {
			t.Errorf("holders %+v", v.Holders)
		}
		time.Sleep(10 * time.Minute) // renewed all the time
		if !g.Valid() || kit.GrantContext(g).Err() != nil {
			t.Error("a grant that is renewed ended")
		}
		w.Release(g)
		if g.Valid() || !g.ValidUntil().IsZero() {
			t.Error("valid after Release")
		}
		if err := context.Cause(kit.GrantContext(g)); !errors.Is(err, context.Canceled) || errors.Is(err, lockapi.ErrLost) {
			t.Errorf("cause after Release: %v", err)
		}
		w.Release(g) // a second release is a no-op
		w.WantIdle("jobs")
		if next := w.Acquire(m); next.Token <= g.Token {
			t.Errorf("token %d after %d", next.Token, g.Token)
		}
	})
}

// Goroutines that share a Mutex exclude each other: every acquire is its own
// owner.
func TestEveryAcquireIsItsOwnOwner(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		m := c.Mutex("shared")
		w.Acquire(m)
		if _, err := m.TryAcquire(t.Context()); !errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("second acquire of a held mutex: %v", err)
		}
	})
}

func TestReentry(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		other, _ := w.Client(lockapi.Options{})
		m := c.Mutex("deep").WithReentrantOwner("request 7")
		outer, inner := w.Acquire(m), w.Acquire(m)
		if inner.Token != outer.Token || outer.Count() != 1 || inner.Count() != 2 {
			t.Errorf("outer %d count %d, inner %d count %d", outer.Token, outer.Count(), inner.Token, inner.Count())
		}
		w.Release(outer)
		if _, err := other.Mutex("deep").TryAcquire(t.Context()); !errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("half released: %v", err)
		}
		if !inner.Valid() {
			t.Error("the inner grant ended with the outer")
		}
		w.Release(inner)
		w.WantIdle("deep")
	})
}

func TestQueueIsFair(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const n = 20
		first, _ := w.Client(lockapi.Options{})
		held := w.Acquire(first.Mutex("queue"))
		order := make(chan int, n)
		var waiters sync.WaitGroup
		for i := range n {
			c, _ := w.Client(lockapi.Options{})
			waiters.Go(func() {
				g := w.Acquire(c.Mutex("queue"))
				order <- i
				w.Release(g)
			})
			time.Sleep(time.Millisecond) // virtual: the goroutine is parked by then
		}
		w.Release(held)
		waiters.Wait()
		for want := range n {
			if got := <-order; got != want {
				t.Fatalf("waiter %d was granted in place %d", got, want)
			}
		}
	})
}

func TestBadRequestsAreRefusedBeforeTheyAreSent(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		m := c.Mutex("fine")
		for name, m := range map[string]*lockapi.Mutex{
			"no name":        c.Mutex(""),
			"long name":      c.Mutex(strings.Repeat("x", 513)),
			"NUL":            c.Mutex("a\x00b"),
			"no UTF-8":       c.Mutex("\xff"),
			"owner":          m.WithReentrantOwner(strings.Repeat("x", 129)),
			"own owner":      m.WithReentrantOwner("~1.1"),
			"negative hold":  m.WithMaxHold(-1),
			"hold of margin": m.WithMaxHold(sessiontest.MarginOf(0)),
			"hold too long":  m.WithMaxHold(9000 * time.Hour),
			"negative min":   m.WithMinHold(-1),
			"min too long":   m.WithMinHold(9000 * time.Hour),
			"min above max":  m.WithMinHold(time.Hour).WithMaxHold(time.Minute),
		} {
			_, err := m.Acquire(t.Context())
			if !errors.Is(err, lockapi.ErrInvalid) || !strings.HasPrefix(err.Error(), "lockapi: acquire") {
				t.Errorf("%s: got %v; want ErrInvalid from the acquire", name, err)
			}
		}
		if len(l.Sent()) != 0 || c.Session() != 0 {
			t.Error("something was sent")
		}
	})
}

func TestNoteIsOnlyALabel(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{Label: "app"})
		noted := c.Mutex("x").WithNote("web-1", "release: 4.2")
		assert.Empty(t, w.Acquire(noted).Owner())
		assert.ErrorIs(t, errorOf(noted.TryAcquire(w.Ctx)), lockapi.ErrNotAcquired)
		holders, err := noted.Holders(w.Ctx)
		require.NoError(t, err)
		want := lockapi.Party{Session: 1, Label: "app", Who: "web-1", Why: "release: 4.2", Mode: lockapi.ModeExclusive}
		assert.Equal(t, want, holders[0].Party)
		assert.ErrorIs(t, errorOf(noted.WithReentrantOwner("me").TryAcquire(w.Ctx)), lockapi.ErrInvalid)

		longest := strings.Repeat("n", 64<<10)
		w.Acquire(c.Mutex("long").WithNote(longest, longest))
		assert.ErrorIs(t, errorOf(c.Mutex("z").WithNote(longest+"n", "").TryAcquire(w.Ctx)), lockapi.ErrInvalid)
		assert.ErrorIs(t, errorOf(c.Mutex("z").WithNote("", longest+"n").TryAcquire(w.Ctx)), lockapi.ErrInvalid)

		owned := c.Mutex("y").WithReentrantOwner("for sale") // spelled like a note
		w.Acquire(owned)
		holders, err = owned.Holders(w.Ctx)
		require.NoError(t, err)
		assert.Equal(t, "for sale", holders[0].Owner)
	})
}
