package session_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/internal/testing/assert"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/lockapi/manager"
)

// A frontEnd acquires the lock "x" without exposing a Grant, and returns how to release it.
type frontEnd func(context.Context, *lockapi.Client) (release func() error, err error)

func frontEnds() map[string]frontEnd {
	return map[string]frontEnd{
		"election": func(ctx context.Context, c *lockapi.Client) (func() error, error) {
			l, err := election.New(c, "x", "host-7").Campaign(ctx)
			return func() error { return l.Resign(ctx) }, err
		},
		"manager": func(ctx context.Context, c *lockapi.Client) (func() error, error) {
			m := manager.New()
			err := m.Register("both", manager.Service{Client: c}, lockapi.Exclusive("y"), lockapi.Exclusive("x"))
			if err != nil {
				return nil, err
			}
			h, err := m.Acquire(ctx, "both")
			return func() error { return h.Release(ctx) }, err
		},
		"Locker": func(_ context.Context, c *lockapi.Client) (release func() error, err error) {
			defer func() { err, _ = recover().(error) }()
			l := c.Mutex("x").Locker(func(error) {})
			l.Lock()
			return func() error { l.Unlock(); return nil }, nil
		},
	}
}

// start runs a front end until it returns or blocks. The channel receives how to release the lock.
func (w *world) start(acquire frontEnd, c *lockapi.Client) <-chan func() error {
	held := make(chan func() error, 1)
	go func() {
		if release, err := acquire(w.Ctx, c); err == nil {
			held <- release
		}
	}()
	synctest.Wait()
	return held
}

// restart crashes a process after it has run before, and returns its successor.
func (w *world) restart(before func(*lockapi.Client)) (*lockapi.Client, *lockapi.Resumed) {
	path := sessionFile(w.T)
	old, line := w.Client(filed(path))
	before(old)
	line.Cut()
	c, _ := w.Client(filed(path))
	return c, w.resume(c)
}

// A restarted process holds its lock again with the same token, once, and can release it.
func TestReclaimGrant(t *testing.T) {
	for name, acquire := range frontEnds() {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				c, found := w.restart(func(old *lockapi.Client) { <-w.start(acquire, old) })
				first := w.start(acquire, c)
				if l := w.Show("x"); len(first) != 1 || lockapi.Token(l.Holders[0].Token) != found.Grants[0].TokenOf("x") {
					t.Fatalf("the lock was not reclaimed: %+v", l)
				}
				second := w.start(acquire, c)
				if len(second) != 0 {
					t.Fatal("two callers hold the lock")
				}
				require.NoError(t, (<-first)())
				synctest.Wait()
				if len(second) == 1 { // an election has rejected it instead
					require.NoError(t, (<-second)())
				}
				w.WantIdle("x")
			})
		})
	}
}

// A restarted process keeps its position ahead of a later waiter, and does not queue twice.
func TestReclaimWait(t *testing.T) {
	for name, acquire := range frontEnds() {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				other, _ := w.Client(lockapi.Options{})
				held := w.Acquire(other.Mutex("x"))
				c, _ := w.restart(func(old *lockapi.Client) { w.start(acquire, old) })
				later := w.Begin(other.Mutex("x"))
				synctest.Wait()
				mine := w.start(acquire, c)
				w.Release(held)
				synctest.Wait()
				if len(mine) != 1 {
					t.Fatalf("the wait was not reclaimed: %+v", w.Show("x"))
				}
				require.NoError(t, (<-mine)())
				w.Release(<-later)
				w.WantIdle("x")
			})
		})
	}
}

// A front end does not take a grant that the application acquired itself, or is working under.
func TestReclaimSparesGrantsInUse(t *testing.T) {
	locker := frontEnds()["Locker"]
	for _, direct := range []bool{true, false} {
		inWorld(t, func(t *testing.T, w *world) {
			c, found := w.restart(func(old *lockapi.Client) {
				if direct {
					w.Acquire(old.Mutex("x"))
				} else {
					<-w.start(locker, old)
				}
			})
			if !direct {
				found.Grants[0].Context()
			}
			held := w.start(locker, c)
			if len(held) != 0 {
				t.Fatalf("direct %t: the Locker shares the application's grant", direct)
			}
			w.Release(found.Grants[0])
			require.NoError(t, (<-held)())
		})
	}
}

// Readers are separate holders: each reclaims one grant.
func TestReclaimReaders(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		lockTwice := func(c *lockapi.Client) sync.Locker {
			l := c.RWMutex("x").RLocker(func(error) {})
			l.Lock()
			l.Lock()
			return l
		}
		c, _ := w.restart(func(old *lockapi.Client) { lockTwice(old) })
		l := lockTwice(c)
		l.Unlock()
		if w.Show("x").Holds != 1 {
			t.Errorf("%+v", w.Show("x"))
		}
		l.Unlock()
		w.WantIdle("x")
	})
}

// A leader that crashed during a second campaign has two grants. Resigning ends both.
func TestReclaimReenteredHold(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.restart(func(old *lockapi.Client) {
			w.Acquire(old.Mutex("x").WithOwner("host-7"))
			w.Acquire(old.Mutex("x").WithOwner("host-7"))
		})
		short, cancel := context.WithTimeout(w.Ctx, time.Second)
		defer cancel()
		_, err := election.New(c, "x", "host-8").Campaign(short)
		assert.ErrorIs(t, err, context.DeadlineExceeded, "another candidate")
		l, err := election.New(c, "x", "host-7").Campaign(w.Ctx)
		require.NoError(t, err)
		require.NoError(t, l.Resign(w.Ctx))
		w.WantIdle("x")
	})
}

// A manager finds its locks on several services, although each acquire has a new owner.
func TestReclaimAcrossServices(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		bank := &world{World: w.Another()}
		defer bank.Close()
		acquire := func(a, b *lockapi.Client) *manager.Hold {
			m := manager.New()
			require.NoError(t, errors.Join(
				m.Register("a", manager.Service{Name: "a", Client: a}, lockapi.Exclusive("x")),
				m.Register("b", manager.Service{Name: "b", Client: b}, lockapi.Exclusive("x"))))
			h, err := m.TryAcquireAll(w.Ctx, "a", "b")
			require.NoError(t, err)
			return h
		}
		var b *lockapi.Client
		a, _ := w.restart(func(oldA *lockapi.Client) {
			b, _ = bank.restart(func(oldB *lockapi.Client) { acquire(oldA, oldB) })
		})
		require.NoError(t, acquire(a, b).Release(w.Ctx))
		w.WantIdle("x")
		bank.WantIdle("x")
	})
}

// A try learns that the holder is a grant in which it is nested. Another client's stays busy.
func TestNestedTry(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		parent, _ := w.Client(lockapi.Options{})
		child, _ := w.Client(lockapi.Options{})
		background, _ := w.Client(lockapi.Options{WaitInDeadlocks: true})
		within := lockapi.Within(w.Ctx, w.Acquire(parent.Mutex("x")).Chain())
		w.Acquire(parent.Mutex("y"))
		_, err := child.Mutex("x").TryAcquire(within)
		assert.ErrorIs(t, err, lockapi.ErrDeadlock, "the enclosing lock")
		_, err = child.Mutex("y").TryAcquire(within)
		assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "another lock")
		_, err = background.Mutex("x").TryAcquire(within)
		assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "without detection")
	})
}
