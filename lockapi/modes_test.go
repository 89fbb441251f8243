package lockapi_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// still fails if the acquire no longer waits.
func (w *world) still(taken <-chan *lockapi.Grant) {
	w.T.Helper()
	synctest.Wait()
	select {
	case g := <-taken:
		w.T.Fatalf("no longer waits: %+v", g)
	default:
	}
}

// Readers share the lock; a writer waits for all of them. Later readers wait behind the writer,
// and then get the lock together.
func TestReadersAndWriters(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		one, _ := w.Client(lockapi.Options{})
		two, _ := w.Client(lockapi.Options{})
		m, other := one.RWMutex("x"), two.RWMutex("x")
		r1, r2 := w.Take(m.RAcquire), w.Take(other.TryRAcquire)
		if r1.Token == r2.Token {
			t.Error("two readers have one token")
		}
		if _, err := two.Mutex("x").TryAcquire(t.Context()); !errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("a Mutex beside readers: %v", err)
		}
		writer := w.Taking(other.Acquire)
		if _, err := m.TryRAcquire(t.Context()); !errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("a reader overtook the writer: %v", err)
		}
		r3, r4 := w.Taking(m.RAcquire), w.Taking(other.RAcquire)
		w.Release(r1)
		w.still(writer)
		w.Release(r2)
		wrote := <-writer
		if held := wrote.Held(); len(held) != 1 || held[0].Mode != lockapi.ModeExclusive || held[0].Token != wrote.Token {
			t.Errorf("held: %+v", held)
		}
		w.still(r3)
		w.still(r4)
		w.Release(wrote)
		g3, g4 := <-r3, <-r4
		if g3 == nil || g4 == nil || !g3.Valid() || !g4.Valid() || min(g3.Token, g4.Token) <= wrote.Token {
			t.Fatalf("readers after the writer: %+v, %+v", g3, g4)
		}
		w.Release(g3)
		w.Release(g4)
		w.WantIdle("x")
	})
}

// An owner that reads can acquire again for reading, ahead of a waiting writer, but not for
// writing.
func TestReaderReentry(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		mine := c.RWMutex("x").WithReentrantOwner("me")
		outer := w.Take(mine.RAcquire)
		writer := w.Taking(c.RWMutex("x").Acquire)
		inner := w.Take(mine.RAcquire)
		if inner.Token != outer.Token || inner.Count() != 2 {
			t.Errorf("token %d and %d, count %d", outer.Token, inner.Token, inner.Count())
		}
		_, err := mine.Acquire(t.Context())
		conflict := new(lockapi.ConflictError)
		if !errors.Is(err, lockapi.ErrConflict) || !errors.As(err, &conflict) || conflict.Mode != lockapi.ModeShared ||
			conflict.Spec.Name != "x" {
			t.Errorf("another mode: %v", err)
		}
		if want := `the owner holds "x" in shared mode, and requested it in exclusive mode`; !strings.Contains(err.Error(),
			want) {
			t.Errorf("%v does not say: %s", err, want)
		}
		w.Release(inner)
		w.still(writer)
		w.Release(outer)
		w.Release(<-writer)
		w.WantIdle("x")
	})
}

// Permits are counted and granted in order, and acquires are not reentrant.
func TestSemaphore(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		one, _ := w.Client(lockapi.Options{})
		two, _ := w.Client(lockapi.Options{})
		mine, other := one.Semaphore("pool", 5), two.Semaphore("pool", 5)
		a, b := w.Take(sessiontest.PermitsOf(mine, 2)), w.Take(sessiontest.PermitsOf(mine, 2))
		if a.Token == b.Token || a.Count() != 1 || b.Count() != 1 {
			t.Errorf("permits were entered again: %+v, %+v", a, b)
		}
		if _, err := other.TryAcquire(t.Context(), 2); !errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("six of five: %v", err)
		}
		many := w.Taking(sessiontest.PermitsOf(other, 5))
		if _, err := other.TryAcquire(t.Context(), 1); !errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("one permit overtook five: %v", err)
		}
		w.Release(a)
		w.still(many)
		w.Release(b)
		g := <-many
		if held := g.Held(); held[0].Permits != 5 || held[0].Limit != 5 || held[0].Mode != lockapi.ModePermits {
			t.Errorf("held: %+v", held)
		}
		w.Release(g)
		w.WantIdle("pool")
		short := w.Take(sessiontest.PermitsOf(other.WithMaxHold(2*time.Second), 5))
		next := w.Taking(sessiontest.PermitsOf(mine, 5))
		<-short.Done()
		w.Release(<-next)
	})
}

// A name is a semaphore or a lock as long as it is in use.
func TestSemaphoreIsNotALock(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		g := w.Take(sessiontest.PermitsOf(c.Semaphore("pool", 8), 1))
		_, err := c.Mutex("pool").TryAcquire(t.Context())
		conflict := new(lockapi.ConflictError)
		if !errors.As(err, &conflict) || !conflict.Semaphore ||
			!strings.Contains(err.Error(), "is currently a semaphore, and was requested as a lock") {
			t.Errorf("a semaphore as a lock: %v", err)
		}
		w.Release(g)
		w.Release(w.Take(c.Mutex("pool").Acquire)) // idle, so it can change its kind
	})
}

// While one name is held by others, none is acquired. Then all are, each with a token, and one
// release frees them.
func TestAll(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		one, _ := w.Client(lockapi.Options{})
		two, _ := w.Client(lockapi.Options{})
		held := w.Take(two.Mutex("b").Acquire)
		reading := w.Take(two.RWMutex("c").RAcquire)
		all := one.All(lockapi.Exclusive("a"), lockapi.Exclusive("b"), lockapi.Shared("c"), lockapi.Permits("d", 2, 3))
		if _, err := all.TryAcquire(t.Context()); !errors.Is(err, lockapi.ErrNotAcquired) ||
			!strings.Contains(err.Error(), `"b": not acquired`) {
			t.Errorf("try: %v", err)
		}
		taken := w.Taking(all.Acquire)
		if v := w.Show("a"); len(v.Holders) != 0 || len(v.Waiters) != 1 {
			t.Errorf("it holds before it has all: %+v", v)
		}
		w.Release(held)
		g := <-taken
		if g == nil {
			return
		}
		last := held.Token
		for i, name := range []string{"a", "b", "c", "d"} {
			if h := g.Held()[i]; h.Name != name || h.Token <= last || h.Token != g.TokenOf(name) ||
				api.Token(h.Token) != w.tokenOf(name, api.SessionID(one.Session())) {
				t.Errorf("%q: %+v, %d, after %d", name, h, g.TokenOf(name), last)
			}
			last = g.TokenOf(name)
		}
		if g.Token != g.TokenOf("a") || g.TokenOf("e") != 0 || g.Name != "a" {
			t.Errorf("the first of %+v", g.Held())
		}
		w.Release(g)
		w.Release(reading)
		for _, name := range []string{"a", "b", "c", "d"} {
			w.WantIdle(name)
		}
	})
}

// tokenOf returns the state machine's token for a session's hold on a name.
func (w *world) tokenOf(name string, id api.SessionID) api.Token {
	for _, h := range w.Show(name).Holders {
		if h.Session == id {
			return h.Token
		}
	}
	return 0
}

// Two acquires of the same names in different orders do not deadlock, a canceled acquire leaves all
// queues, and a loss ends all names.
func TestAllLeavesNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		forth, back := c.All(lockapi.Exclusive("a"), lockapi.Exclusive("b")),
			c.All(lockapi.Exclusive("b"), lockapi.Exclusive("a"))
		for range 20 {
			g, other := w.Taking(forth.Acquire), w.Taking(back.Acquire)
			w.Release(<-g)
			w.Release(<-other)
		}
		held := w.Take(c.Mutex("b").Acquire)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := forth.Acquire(ctx); !errors.Is(err, context.DeadlineExceeded) ||
			!errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("canceled: %v", err)
		}
		w.WantIdle("a")
		w.Release(held)
		g := w.Take(forth.WithMaxHold(2 * time.Second).Acquire)
		ended := kit.GrantContext(g)
		<-ended.Done()
		if cause := context.Cause(ended); !errors.Is(cause, lockapi.ErrLost) {
			t.Errorf("cause %v", cause)
		}
		time.Sleep(time.Second) // the service ends it
		w.WantIdle("a")
		w.WantIdle("b")
		mine := c.All(lockapi.Exclusive("a"), lockapi.Exclusive("b")).WithReentrantOwner("me")
		outer := w.Take(c.Mutex("b").WithReentrantOwner("me").Acquire)
		both := w.Take(mine.Acquire) // reenters b
		if both.TokenOf("b") != outer.Token || both.TokenOf("a") == outer.Token {
			t.Errorf("%+v after token %d", both.Held(), outer.Token)
		}
		w.Release(both)
		w.Release(outer)
		w.WantIdle("b")
	})
}

// When one of several names conflicts, the error says which and why.
func TestAllConflict(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		g := w.Take(sessiontest.PermitsOf(c.Semaphore("pool", 8), 1))
		_, err := c.All(lockapi.Exclusive("a"), lockapi.Exclusive("pool")).Acquire(t.Context())
		conflict := new(lockapi.ConflictError)
		if !errors.As(err, &conflict) || conflict.Spec.Name != "pool" || !conflict.Semaphore {
			t.Errorf("got %+v, %v; want a conflict with the semaphore pool", conflict, err)
		}
		w.Release(g)
		w.WantIdle("a")
	})
}

// Malformed requests are rejected before anything is sent, and the errors say what is wrong.
func TestBadRequests(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		many := make([]lockapi.LockSpec, api.SpecsMax+1)
		for i := range many {
			many[i] = lockapi.Exclusive(fmt.Sprint(i))
		}
		for want, acquire := range map[string]sessiontest.Acquiring{
			"the name is empty":                       c.Mutex("").Acquire,
			"the name has 513 bytes":                  c.RWMutex(strings.Repeat("n", 513)).RAcquire,
			`the name "a\xff" is not UTF-8`:           c.Mutex("a\xff").TryAcquire,
			`nn\x00" has a NUL byte`:                  c.Mutex(strings.Repeat("n", 511) + "\x00").Acquire,
			`the name "a\x00" has a NUL byte`:         c.Mutex("a\x00").Acquire,
			"0 permits: must be at least 1":           sessiontest.PermitsOf(c.Semaphore("s", 3), 0),
			"-1 permits: must be at least 1":          sessiontest.PermitsOf(c.Semaphore("s", 3), -1),
			"4 permits are more than the limit of 3":  sessiontest.PermitsOf(c.Semaphore("s", 3), 4),
			"a semaphore's limit must be 1 to":        sessiontest.PermitsOf(c.Semaphore("s", 0), 1),
			"must be 1 to 4294967295, not -5":         sessiontest.PermitsOf(c.Semaphore("s", -5), 1),
			"must be 1 to 4294967295, not 4294967296": sessiontest.PermitsOf(c.Semaphore("s", math.MaxUint32+1), 1),
			"no names (names per acquire":             c.All().Acquire,
			"65 names (names per acquire":             c.All(many...).Acquire,
			`names 1 and 3 are both "a"`: c.All(lockapi.Exclusive("a"), lockapi.Shared("b"),
				lockapi.Permits("a", 1, 1)).Acquire,
			"the name is empty (name":                c.All(lockapi.Exclusive("a"), lockapi.Shared("")).TryAcquire,
			"2 permits are more than the limit of 1": c.All(lockapi.Permits("s", 2, 1)).Acquire,
			`an owner must not begin with "~"`:       c.All(lockapi.Exclusive("a")).WithReentrantOwner("~1").Acquire,
			"a max hold must be longer than 200ms": sessiontest.PermitsOf(c.Semaphore("s", 1).WithMaxHold(time.Millisecond),
				1),
			"invalid request (owner: at most 128":        c.RWMutex("a").WithReentrantOwner(strings.Repeat("o", 129)).RAcquire,
			"invalid request (max hold: 0..8760h":        c.RWMutex("a").WithMaxHold(-1).Acquire,
			`lockapi: acquire "0", "1", "2", and 62 m`:   c.All(many...).TryAcquire,
			`"0", "1", "2": invalid request: the number`: c.All(many[:3]...).WithNeed(0).Acquire,
			"needed must be 1 to 3":                      c.All(many[:3]...).WithNeed(4).Acquire,
			`lock "a" has no valid mode: name 2 of 2`:    c.All(many[0], lockapi.LockSpec{Name: "a"}).Acquire,
			"4294967295, not -1":                         c.Mutex("a").WithMaxWaiters(-1).Acquire,
			"4294967295, not 4294967296":                 c.All(many[0]).WithMaxWaiters(math.MaxUint32 + 1).Acquire,
		} {
			_, err := acquire(t.Context())
			if !errors.Is(err, lockapi.ErrInvalid) || !strings.Contains(err.Error(), want) {
				t.Errorf("%v does not say: %s", err, want)
			}
		}
		if n := len(l.Sent()); n != 0 {
			t.Errorf("%d commands were sent", n)
		}
		const year = time.Duration(api.MaxHoldMax)
		many[0] = lockapi.Permits(strings.Repeat("n", 512), math.MaxUint32, math.MaxUint32)
		most := c.All(many[:api.SpecsMax]...).WithNeed(api.SpecsMax).WithMaxWaiters(math.MaxUint32)
		w.Take(most.WithMinHold(year).WithMaxHold(year).Acquire) // every limit is inclusive
	})
}

// Close releases grants of all modes, and ends all waits.
func TestCloseEndsEveryMode(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		w.Take(other.RWMutex("read").RAcquire)
		c, _ := w.Client(lockapi.Options{})
		grants := []*lockapi.Grant{
			w.Take(c.RWMutex("read").RAcquire), w.Take(sessiontest.PermitsOf(c.Semaphore("pool", 3), 2)),
			w.Take(c.Mutex("x").Acquire),
			w.Take(c.All(lockapi.Exclusive("a"), lockapi.Shared("b")).Acquire),
		}
		failed := make(chan error)
		waits := []sessiontest.Acquiring{c.RWMutex("read").Acquire, sessiontest.PermitsOf(c.Semaphore("pool", 3), 3),
			c.All(lockapi.Exclusive("a"), lockapi.Exclusive("y")).Acquire}
		for _, acquire := range waits {
			go func() {
				_, err := acquire(t.Context())
				failed <- err
			}()
		}
		synctest.Wait()
		require.NoError(t, c.Close(t.Context()))
		for range waits {
			assert.ErrorIs(t, <-failed, lockapi.ErrClosed, "a wait")
		}
		for _, g := range grants {
			if cause := g.Err(); g.Valid() || !errors.Is(cause, lockapi.ErrClosed) {
				t.Errorf("%q: cause %v", g.Name, cause)
			}
		}
		for _, name := range []string{"pool", "x", "a", "b", "y"} {
			w.WantIdle(name)
		}
		if v := w.Show("read"); len(v.Holders) != 1 || len(v.Waiters) != 0 {
			t.Errorf("what another holds: %+v", v)
		}
	})
}

// Each status with which the state machine rejects an acquire has an error kind.
func TestRefusalKinds(t *testing.T) {
	wants := []api.LockSpec{backend.Exclusive("a"), backend.Permits("s", 1, 2)}
	blaming := func(index int, r api.Result) api.Result {
		r.Blame(index)
		return r
	}
	for _, c := range []struct {
		r    api.Result
		kind error
		text string
	}{
		{api.Refused(api.StatusBusy, 1), lockapi.ErrNotAcquired, `"s": `},
		{blaming(0, api.OverLimit(api.LimitNameWaiters, 9)), lockapi.ErrLimit, `"a": `},
		{api.Refused(api.StatusKindConflict, 1), lockapi.ErrConflict, `"s" is currently a lock`},
		{api.Result{Status: api.StatusKindConflict}, lockapi.ErrConflict, ""},
		{blaming(1, api.LimitConflict(7)), lockapi.ErrConflict, "a limit of 7"},
		{blaming(8, api.LimitConflict(7)), lockapi.ErrConflict, "a limit of 7"},
		{api.Result{Status: api.StatusBadBeneficiary}, backend.ErrBadSecret, ""},
		{api.Result{Status: api.StatusTimeout}, lockapi.ErrNotAcquired, ""},
	} {
		if err := backend.Refusal(wants, c.r); !errors.Is(err, c.kind) || !strings.Contains(err.Error(), c.text) {
			t.Errorf("%+v: got %v; want %v with %q", c.r, err, c.kind, c.text)
		}
	}
	assert.NoError(t, backend.Refusal(wants, api.Queued(2)))
}
