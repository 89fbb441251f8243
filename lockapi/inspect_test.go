package lockapi_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

func TestHolders(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		other, _ := w.Client(lockapi.Options{Label: "other"})
		type lock interface {
			IsLocked(ctx context.Context) (bool, error)
			Holders(ctx context.Context) ([]lockapi.Holder, error)
		}
		want := func(name string, m lock, locked bool, holders int) {
			t.Helper()
			is, err := m.IsLocked(w.Ctx)
			if is != locked || err != nil {
				t.Errorf("%s: locked %v, %v", name, is, err)
			}
			all, err := m.Holders(w.Ctx)
			if len(all) != holders || err != nil || holders > 0 && all[0].Label != "other" {
				t.Errorf("%s: got %+v, %v; want %d holders, labeled other", name, all, err, holders)
			}
		}
		m, rw, s := c.Mutex("x"), c.RWMutex("x"), c.Semaphore("s", 3)
		want("free", m, false, 0)
		want("free", rw, false, 0)
		want("free", s, false, 0)
		w.Take(other.RWMutex("x").RAcquire)
		w.Take(other.RWMutex("x").RAcquire)
		want("two readers", m, true, 2)
		want("two readers", rw, true, 2)
		w.Take(sessiontest.PermitsOf(other.Semaphore("s", 3), 2))
		want("one permit is free", s, false, 1)
		w.Take(sessiontest.PermitsOf(other.Semaphore("s", 3), 1))
		want("no permit is free", s, true, 2)
		if _, err := c.Mutex("").Holders(w.Ctx); !errors.Is(err, lockapi.ErrInvalid) {
			t.Errorf("no name: %v", err)
		}
		if len(l.Sent()) != 0 || c.Session() != 0 {
			t.Error("a question has opened a session")
		}
	})
}

// List continues past the first page, and stops when the loop does.
func TestList(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		const held = backend.PageMax + 2
		for i := range held {
			w.Acquire(c.Mutex(fmt.Sprintf("a/%04d", i)))
		}
		w.Acquire(c.Mutex("b"))
		n := 0
		for l, err := range c.List(w.Ctx, "a/") {
			if err != nil || l.Name != fmt.Sprintf("a/%04d", n) || l.HolderCount != 1 {
				t.Fatalf("lock %d: %+v, %v", n, l, err)
			}
			n++
		}
		if n != held {
			t.Errorf("listed %d locks, want %d", n, held)
		}
		for range c.List(w.Ctx, "") {
			break
		}
		for _, err := range c.List(w.Ctx, "\x00") {
			n = 0
			if !errors.Is(err, lockapi.ErrInvalid) {
				t.Errorf("invalid prefix: %v", err)
			}
		}
		if n != 0 {
			t.Error("an invalid prefix yielded no error")
		}
	})
}

// An event names its party and its token, and says why a grant ended unless it was released.
func TestEvents(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, err := lockapi.New(w.Clocked(w.Machine), lockapi.Options{})
		require.NoError(t, err)
		other, _ := w.Client(lockapi.Options{Label: "other"})
		var got []string
		var g *lockapi.Grant
		for batch := range c.Watch(w.Timeout(time.Minute), "s", 0) {
			if g == nil {
				s := other.Semaphore("s", 3).WithNote("me", "test")
				g = w.Take(sessiontest.PermitsOf(s, 2))
				w.Release(g)
				w.Take(sessiontest.PermitsOf(s, 3))
				a, _ := w.Agent()
				_, _ = a.Force(w.Ctx, "s", api.ReservedSession, 0, 0)
			}
			for _, e := range batch.All {
				got = append(got, fmt.Sprint(e.Kind, " ", e.Permits, e.Token == g.Token, e.Reason != "", e.Party))
			}
		}
		want := []string{"granted 2 true false", "ended 2 true false", "granted 3 false false", "ended 3 false true"}
		if !slices.EqualFunc(got, want, func(got, want string) bool { return got == want+" {1 other  me test permits}" }) {
			t.Errorf("got %q; want %q, each with its party", got, want)
		}
	})
}

// errors.As translates a backend's LimitError.
func TestLimitError(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		w.Acquire(c.Mutex("opens the session"))
		cause := &backend.LimitError{Limit: api.LimitGrants, Value: 9, Identity: "anna", Allowed: 8}
		l.Behave(func(context.Context, api.Command, sessiontest.Pass) (api.Result, error) { return cause.Result(), nil }, nil)
		_, err := c.Mutex("x").TryAcquire(w.Ctx)
		e, ok := errors.AsType[*lockapi.LimitError](err)
		if !ok || e.Limit != api.LimitGrants.String() || e.Value != 9 || e.Identity != "anna" || e.Allowed != 8 ||
			e.Error() != cause.Error() || !errors.Is(e, lockapi.ErrLimit) {
			t.Errorf("%#v from %v", e, err)
		}
	})
}
