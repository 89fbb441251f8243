package lockapi_test

import (
	"context"
	"errors"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// keyLives is for how long a mirror's confirmation counts in these tests.
const keyLives = 30 * time.Second

// A mirror confirms the keys of guarded names, as if it had written them to another lock service.
type mirror struct {
	w     *world
	names []string
	stop  func()
	off   atomic.Bool // it confirms nothing
}

// guard guards the names, and confirms their keys every few seconds until the test ends.
func (w *world) guard(names ...string) *mirror {
	w.t.Helper()
	m := &mirror{w: w, names: names}
	c := fsm.Command{Op: fsm.OpGuard, Nonce: backend.NewNonce()}
	for _, name := range names {
		c.Specs = append(c.Specs, fsm.LockSpec{Name: name})
	}
	m.do(c)
	ctx, stop := context.WithCancel(w.ctx)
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

func (m *mirror) do(c fsm.Command) fsm.Result {
	r, err := m.w.machine.Do(context.Background(), c)
	if err != nil {
		m.w.t.Error(err)
	}
	return r
}

// confirmAll confirms the holder of each name, or the first that waits.
func (m *mirror) confirmAll() {
	for _, name := range m.names {
		l := m.w.show(name)
		turn := fsm.WaiterID(0)
		if len(l.Holders) > 0 {
			turn = l.Holders[0].Turn
		} else if len(l.Waiters) > 0 {
			turn = l.Waiters[0].Turn
		}
		if turn != 0 {
			m.confirm(name, turn, keyLives)
		}
	}
}

func (m *mirror) confirm(name string, turn fsm.WaiterID, hold time.Duration) fsm.Status {
	since := m.do(fsm.Command{Op: fsm.OpRead, Nonce: backend.NewNonce()}).At
	return m.do(fsm.Command{
		Op: fsm.OpConfirm, Nonce: backend.NewNonce(), Turn: turn, Since: since,
		MaxHold: fsm.Duration(hold), Specs: []fsm.LockSpec{{Name: name}},
	}).Status
}

// While a mirror confirms a name, its holder keeps it. When the mirror stops, the grant ends for the
// client before the key can.
func TestGuardedGrantIsKept(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		m := w.guard("x")
		defer m.stop()
		c, _ := w.client(lockapi.Options{})
		g := w.acquire(c.Mutex("x"))
		time.Sleep(10 * time.Minute)
		if !g.Valid() {
			t.Fatal("lost although it was confirmed")
		}
		m.off.Store(true)
		stopped := time.Now()
		<-g.Context().Done()
		if held := time.Since(stopped); held >= keyLives || !errors.Is(context.Cause(g.Context()), lockapi.ErrLost) {
			t.Errorf("ended after %v: %v", held, context.Cause(g.Context()))
		}
		if err := g.Release(w.ctx); !errors.Is(err, lockapi.ErrLost) {
			t.Error(err)
		}
		w.wantIdle("x")
	})
}

// long is the TTL of sessions that do not end in these tests.
const long = 20 * time.Minute

// Machine time stands still for a minute after a name was granted, and before the client hears of it.
// The key has expired, although the grant has not: the client must not believe in it, whatever it
// learns from later commands.
func TestStandstillBeforeTheNews(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		m := w.guard("x")
		defer m.stop()
		m.off.Store(true)
		c, l := w.client(lockapi.Options{TTL: long})
		other := w.acquire(c.Mutex("other"))
		news := make(chan fsm.Outcome, 1)
		l.behave(nil, func(o fsm.Outcome) bool { news <- o; return false })
		got := make(chan error, 1)
		go func() {
			g, err := c.Mutex("x").Acquire(w.ctx)
			if g != nil {
				t.Error("the client believes in a grant whose key has expired")
				w.release(g)
			}
			got <- err
		}()
		time.Sleep(time.Second)
		if status := m.confirm("x", w.show("x").Waiters[0].Turn, keyLives); status != fsm.StatusOK {
			t.Fatal(status)
		}
		w.stall(time.Minute)
		time.Sleep(time.Second)
		w.release(other)
		w.release(w.acquire(c.Mutex("other")))
		l.heal()
		l.inject(<-news)
		if err := <-got; !errors.Is(err, lockapi.ErrLost) {
			t.Errorf("acquire: %v", err)
		}
		w.wantIdle("x")
	})
}

// The same while the client holds the lock: its later commands show that machine time stood still, and
// prolong grants that are not guarded.
func TestStandstillWhileHeld(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		m := w.guard("x")
		defer m.stop()
		c, _ := w.client(lockapi.Options{TTL: long})
		// It would end between the acquire of other and the end of the test.
		plain := w.take(c.Mutex("plain").WithMaxHold(marginOf(long) + keyLives + 3*time.Second).Acquire)
		g := w.acquire(c.Mutex("x")) // at 3 s, when the mirror looks for the first time
		m.off.Store(true)
		w.stall(keyLives - 5*time.Second)
		time.Sleep(3 * time.Second)
		w.release(w.acquire(c.Mutex("other")))
		time.Sleep(3 * time.Second)
		if !plain.Valid() {
			t.Error("the end of a MaxHold stands still with machine time")
		}
		if g.Valid() {
			t.Error("the client believes in a grant whose key has expired")
			w.release(g)
		}
		w.release(plain)
		w.wantIdle("x")
	})
}

// An acquire that does not want to wait, or not for long, gets the key if it can be set, and otherwise ends.
func TestTryGuarded(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		m := w.guard("x")
		defer m.stop()
		c, _ := w.client(lockapi.Options{})
		w.release(w.take(c.Mutex("x").TryAcquire))
		m.off.Store(true)
		if _, err := c.Mutex("x").TryAcquire(w.ctx); !errors.Is(err, lockapi.ErrUnavailable) || errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("no mirror: %v", err)
		}
		_, err := c.Mutex("x").Acquire(w.timeout(10 * time.Second))
		if !errors.Is(err, lockapi.ErrUnavailable) || errors.Is(err, lockapi.ErrNotAcquired) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("no mirror, and a wait with a limit: %v", err)
		}
		if _, err := c.RWMutex("x").RAcquire(w.ctx); !errors.Is(err, lockapi.ErrUnsupported) {
			t.Errorf("shared: %v", err)
		}
	})
}

// An acquire that is cancelled while it waits for a guarded name says that somebody else holds the lock only if
// the mirror has said so.
func TestGuardedWaitEnds(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		m := w.guard("x")
		defer m.stop()
		m.off.Store(true)
		c, _ := w.client(lockapi.Options{})
		wait := func(whileItWaits func()) error {
			ctx, stop := context.WithCancel(w.ctx)
			pending := c.Mutex("x").AcquireAsync(ctx)
			time.Sleep(time.Second)
			whileItWaits()
			stop()
			_, err := pending.Result()
			return err
		}
		err := wait(func() {})
		if !errors.Is(err, lockapi.ErrUnavailable) || errors.Is(err, lockapi.ErrNotAcquired) || !errors.Is(err, context.Canceled) {
			t.Errorf("no mirror: %v", err)
		}
		err = wait(func() { m.confirm("x", w.show("x").Waiters[0].Turn, 0) })
		if !errors.Is(err, lockapi.ErrNotAcquired) || errors.Is(err, lockapi.ErrUnavailable) || !errors.Is(err, context.Canceled) {
			t.Errorf("another client has the key: %v", err)
		}
		w.wantIdle("x")
	})
}

// A process that resumes a session has no command from before the key was written. It waits for the
// next confirmation, and keeps the grant from then on.
func TestResumeGuarded(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		m := w.guard("x")
		defer m.stop()
		o := lockapi.Options{SessionFile: filepath.Join(t.TempDir(), "session")}
		c, l := w.client(o)
		token := w.acquire(c.Mutex("x")).Token
		l.cut()
		next, _ := w.client(o)
		found, err := next.Resume(w.ctx)
		if err != nil || len(found.Grants) != 1 || found.Grants[0].Token != token {
			t.Fatalf("%+v, %v", found, err)
		}
		time.Sleep(5 * time.Minute)
		if !found.Grants[0].Valid() {
			t.Error("lost although it was confirmed")
		}
		w.release(found.Grants[0])
	})
}

// A name that is no longer guarded is held as others are.
func TestNoLongerGuarded(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		m := w.guard("x")
		c, _ := w.client(lockapi.Options{})
		g := w.acquire(c.Mutex("x").WithOwner("o"))
		limited := w.take(c.Mutex("x").WithOwner("o").WithMaxHold(time.Minute).TryAcquire)
		m.stop()
		m.do(fsm.Command{Op: fsm.OpGuard, Nonce: backend.NewNonce()})
		time.Sleep(55 * time.Second)
		if !limited.Valid() {
			t.Error("lost before its MaxHold")
		}
		time.Sleep(time.Minute)
		if limited.Valid() {
			t.Error("kept after its MaxHold")
		}
		w.release(g)
	})
}
