package session_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// keyTTL is how long a mirror's confirmation lasts in these tests.
const keyTTL = 30 * time.Second

// A mirror confirms the keys of guarded names, as if it had written them to another lock service.
type mirror struct {
	w     *world
	names []string
	stop  func()
	off   atomic.Bool // it confirms nothing
}

// guard guards the names, and confirms their keys every few seconds until the test ends.
func (w *world) guard(names ...string) *mirror {
	w.T.Helper()
	m := &mirror{w: w, names: names}
	c := api.Command{Op: api.OpGuard, Nonce: backend.NewNonce()}
	for _, name := range names {
		c.Specs = append(c.Specs, api.LockSpec{Name: name})
	}
	m.do(c)
	ctx, stop := context.WithCancel(w.Ctx)
	var running sync.WaitGroup
	m.stop = func() { stop(); running.Wait() }
	running.Go(func() {
		for ctx.Err() == nil {
			if !m.off.Load() {
				m.confirmAll()
			}
			select {
			case <-ctx.Done():
			case <-time.After(3 * time.Second):
			}
		}
	})
	return m
}

func (m *mirror) do(c api.Command) api.Result {
	r, err := m.w.Machine.Do(context.Background(), c)
	if err != nil {
		m.w.T.Error(err)
	}
	return r
}

// confirmAll confirms each name's holder or first waiter.
func (m *mirror) confirmAll() {
	for _, name := range m.names {
		l := m.w.Show(name)
		turn := api.WaiterID(0)
		if len(l.Holders) > 0 {
			turn = l.Holders[0].Turn
		} else if len(l.Waiters) > 0 {
			turn = l.Waiters[0].Turn
		}
		if turn != 0 {
			m.confirm(name, turn, keyTTL)
		}
	}
}

func (m *mirror) confirm(name string, turn api.WaiterID, hold time.Duration) api.Status {
	since := m.do(api.Command{Op: api.OpRead, Nonce: backend.NewNonce()}).At
	return m.do(api.Command{
		Op: api.OpConfirm, Nonce: backend.NewNonce(), Turn: turn, Since: since,
		MaxHold: api.Duration(hold), Specs: []api.LockSpec{{Name: name}},
	}).Status
}

// While a mirror confirms a name, its holder keeps it. When the mirror stops, the grant ends for
// the client before the key can.
func TestGuardedGrantIsKept(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		m := w.guard("x")
		defer m.stop()
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x"))
		time.Sleep(10 * time.Minute)
		if polls := len(l.Sent(api.OpExtend)); !g.Valid() || polls > 100 {
			t.Fatalf("valid: %t, after %d polls", g.Valid(), polls)
		}
		m.off.Store(true)
		stopped := time.Now()
		<-g.Done()
		if held := time.Since(stopped); held >= keyTTL || !errors.Is(g.Err(), lockapi.ErrLost) {
			t.Errorf("ended after %v: %v", held, g.Err())
		}
		assert.ErrorIs(t, g.Release(w.Ctx), lockapi.ErrLost)
		w.WantIdle("x")
	})
}

// long is the TTL of sessions that do not end in these tests.
const long = 20 * time.Minute

// Machine time stops for a minute after a name is granted and before the client learns of it. The
// key has expired, although the grant has not. The client must not consider it valid, whatever
// later commands show.
func TestClockStopsBeforeGrantArrives(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		m := w.guard("x")
		defer m.stop()
		m.off.Store(true)
		c, l := w.Client(lockapi.Options{TTL: long})
		other := w.Acquire(c.Mutex("other"))
		news := make(chan api.Outcome, 1)
		l.Behave(nil, func(o api.Outcome) bool { news <- o; return false })
		got := make(chan error, 1)
		go func() {
			g, err := c.Mutex("x").Acquire(w.Ctx)
			if g != nil {
				t.Error("the client believes in a grant whose key has expired")
				w.Release(g)
			}
			got <- err
		}()
		time.Sleep(time.Second)
		if status := m.confirm("x", w.Show("x").Waiters[0].Turn, keyTTL); status != api.StatusOK {
			t.Fatalf("got %v; want %v", status, api.StatusOK)
		}
		w.Stall(time.Minute)
		time.Sleep(time.Second)
		w.Release(other)
		w.Release(w.Acquire(c.Mutex("other")))
		l.Heal()
		l.Inject(<-news)
		assert.ErrorIs(t, <-got, lockapi.ErrLost, "acquire")
		w.WantIdle("x")
	})
}

// The same while the client holds the lock: its later commands show that machine time stopped, and
// extend only the grants that are not guarded.
func TestClockStopsWhileHeld(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		m := w.guard("x")
		defer m.stop()
		c, _ := w.Client(lockapi.Options{TTL: long})
		// It would end between the acquire of other and the end of the test.
		plain := w.Take(c.Mutex("plain").WithMaxHold((keyTTL + 3*time.Second) * 10 / 9).Acquire)
		g := w.Acquire(c.Mutex("x")) // at 3 s, when the mirror first polls
		m.off.Store(true)
		w.Stall(keyTTL - 5*time.Second)
		time.Sleep(3 * time.Second)
		w.Release(w.Acquire(c.Mutex("other")))
		time.Sleep(3 * time.Second)
		if !plain.Valid() {
			t.Error("the end of a MaxHold is paused with machine time")
		}
		if g.Valid() {
			t.Error("the client believes in a grant whose key has expired")
		}
		w.releaseLost(g)
		w.Release(plain)
		w.WantIdle("x")
	})
}

// An acquire with a zero or short wait succeeds if the key can be set, and fails otherwise.
func TestTryGuarded(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		m := w.guard("x")
		defer m.stop()
		c, _ := w.Client(lockapi.Options{})
		w.Release(w.Take(c.Mutex("x").TryAcquire))
		m.off.Store(true)
		if _, err := c.Mutex("x").TryAcquire(w.Ctx); !errors.Is(err, lockapi.ErrUnavailable) ||
			errors.Is(err, lockapi.ErrNotAcquired) || errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("no mirror: %v", err)
		}
		_, err := c.Mutex("x").Acquire(w.Timeout(10 * time.Second))
		if !errors.Is(err, lockapi.ErrUnavailable) || errors.Is(err, lockapi.ErrNotAcquired) ||
			!errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("no mirror, and a wait with a limit: %v", err)
		}
		if _, err := c.RWMutex("x").RAcquire(w.Ctx); !errors.Is(err, lockapi.ErrUnsupported) ||
			errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("shared: %v", err)
		}
	})
}

// An acquire that is canceled while it waits for a guarded name returns ErrNotAcquired only if the
// mirror has reported another holder.
func TestGuardedWaitEnds(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		m := w.guard("x")
		defer m.stop()
		m.off.Store(true)
		c, _ := w.Client(lockapi.Options{})
		wait := func(whileItWaits func()) error {
			ctx, stop := context.WithCancel(w.Ctx)
			pending := c.Mutex("x").AcquireAsync(ctx)
			time.Sleep(time.Second)
			whileItWaits()
			stop()
			_, err := pending.Result()
			return err
		}
		err := wait(func() {})
		if !errors.Is(err, lockapi.ErrUnavailable) || errors.Is(err, lockapi.ErrNotAcquired) ||
			!errors.Is(err, context.Canceled) {
			t.Errorf("no mirror: %v", err)
		}
		err = wait(func() { m.confirm("x", w.Show("x").Waiters[0].Turn, 0) })
		if !errors.Is(err, lockapi.ErrNotAcquired) || errors.Is(err, lockapi.ErrUnavailable) ||
			!errors.Is(err, context.Canceled) {
			t.Errorf("another client has the key: %v", err)
		}
		w.WantIdle("x")
	})
}

// A name that is no longer guarded is held like any other.
func TestNoLongerGuarded(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		m := w.guard("x")
		c, _ := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x").WithReentrantOwner("o"))
		limited := w.Take(c.Mutex("x").WithReentrantOwner("o").WithMaxHold(time.Minute).TryAcquire)
		m.stop()
		m.do(api.Command{Op: api.OpGuard, Nonce: backend.NewNonce()})
		time.Sleep(55 * time.Second)
		if !limited.Valid() {
			t.Error("lost before its MaxHold")
		}
		time.Sleep(time.Minute)
		if limited.Valid() {
			t.Error("kept after its MaxHold")
		}
		w.Release(g)
	})
}

// A key lasts for less than the margin of a long wait, so the waiter needs a recent renewal.
func TestGuardedAfterALongWait(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		m := w.guard("x")
		defer m.stop()
		first, _ := w.Client(lockapi.Options{})
		held := w.Acquire(first.Mutex("x"))
		c, _ := w.Client(lockapi.Options{TTL: time.Hour})
		waiter := w.Begin(c.Mutex("x"))
		time.Sleep(15 * time.Minute)
		w.Release(held)
		g, granted := <-waiter
		if !granted {
			t.Fatal("the acquire has failed")
		}
		w.Release(g)
	})
}
