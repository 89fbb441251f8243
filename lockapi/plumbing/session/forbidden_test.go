package session_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// forbid makes the access policy deny these ops, or all ops.
func forbid(l *sessiontest.Line, only ...api.Op) {
	l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
		if len(sessiontest.Ops([]sessiontest.Said{{Command: c}}, only...)) > 0 {
			return api.Result{}, fmt.Errorf("%w: who are you?", lockapi.ErrForbidden)
		}
		return pass()
	}, func(api.Outcome) bool { return false })
}

// A new policy omits a client that holds one lock and waits for another. The client is never
// notified that its session has expired.
func TestForbiddenForLong(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		w.Acquire(other.Mutex("wanted"))
		c, l := w.Client(lockapi.Options{})
		held := w.Acquire(c.Mutex("x"))
		failed := make(chan error)
		go func() {
			_, err := c.Mutex("wanted").Acquire(w.Ctx)
			failed <- err
		}()
		synctest.Wait()
		forbid(l)
		assert.ErrorIs(t, <-failed, lockapi.ErrForbidden, "the acquire that waits")
		if cause := held.Err(); !errors.Is(cause, lockapi.ErrLost) {
			t.Errorf("cause %v", cause)
		}
		for range 2 {
			if _, err := c.Mutex("y").Acquire(w.Ctx); !errors.Is(err, lockapi.ErrForbidden) {
				t.Errorf("another acquire: %v", err)
			}
		}
		l.Heal()
		w.Release(w.Acquire(c.Mutex("x")))
	})
}

// The session survives if the right is restored within the TTL.
func TestForbiddenForAWhile(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		first := w.Acquire(other.Mutex("wanted"))
		c, l := w.Client(lockapi.Options{})
		held := w.Acquire(c.Mutex("x"))
		granted := w.Begin(c.Mutex("wanted"))
		synctest.Wait()
		forbid(l)
		time.Sleep(ttl / 2)
		if _, err := c.Mutex("y").Acquire(w.Ctx); !errors.Is(err, lockapi.ErrForbidden) {
			t.Errorf("an acquire meanwhile: %v", err)
		}
		l.Heal()
		time.Sleep(3 * ttl)
		if !held.Valid() {
			t.Errorf("lost: %v", held.Err())
		}
		w.Release(first)
		w.Release(<-granted)
		w.Release(held)
	})
}

// There was no leader for longer than the TTL. The first node to respond has an old policy that
// omits the client.
func TestForbiddenAfterAnOutage(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		held := w.Acquire(other.Mutex("wanted"))
		c, l := w.Client(lockapi.Options{})
		p := c.Mutex("wanted").AcquireAsync(w.Ctx)
		w.WantPosition(p, 1)
		before := c.Session()
		refuseOne := func() {
			refused := make(chan struct{})
			once := sync.OnceFunc(func() { close(refused) })
			l.Behave(func(context.Context, api.Command, sessiontest.Pass) (api.Result, error) {
				l.Heal()
				once()
				return api.Result{}, lockapi.ErrForbidden
			}, nil)
			<-refused
		}
		refuseOne() // the next response resets this denial
		time.Sleep(2 * ttl)
		w.Stall(2 * ttl)
		refuseOne()
		w.Release(held)
		g, err := p.Result()
		if err != nil || c.Session() != before {
			t.Errorf("the session has not lasted: %v", err)
		}
		w.Release(g)
	})
}

// An acquire is executed and its response is lost. Then the policy denies the name, so the acquire
// cannot be retried.
func TestForbiddenAfterItWasSent(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		w.Release(w.Acquire(c.Mutex("before")))
		l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op != api.OpAcquire {
				return pass()
			}
			_, _ = pass()
			forbid(l, api.OpAcquire)
			return api.Result{}, sessiontest.ErrLine
		}, nil)
		if _, err := c.Mutex("x").Acquire(w.Ctx); !errors.Is(err, lockapi.ErrForbidden) ||
			errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("got %v; want ErrForbidden, and not ErrUnknown", err)
		}
		w.WantIdle("x")
	})
}

// So many acquires are executed and lose their responses that the window has no room to withdraw
// them all together. Then the policy denies their name. The client can still release its other
// locks.
func TestManyForbiddenAfterTheyWereSent(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		held, releaseAll := w.Acquire(c.Mutex("held")), w.holdMany(c)
		l.LoseAcquireResponses()
		ctx, cancel := context.WithTimeout(w.Ctx, time.Minute)
		defer cancel()
		var asked sync.WaitGroup
		for range api.WindowSize {
			asked.Go(func() {
				if _, err := c.RWMutex("x").RAcquire(ctx); !errors.Is(err, lockapi.ErrForbidden) {
					t.Errorf("got %v; want ErrForbidden", err)
				}
			})
		}
		synctest.Wait()
		releaseAll()
		forbid(l, api.OpAcquire)
		asked.Wait()
		if err := held.Release(ctx); err != nil {
			t.Error(err)
			return
		}
		w.WantIdle("x")
	})
}

// The policy denies a name for which an acquire waits. The acquire keeps its position, but cannot
// read it.
func TestForbiddenPosition(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{})
		held := w.Acquire(other.Mutex("x"))
		c, l := w.Client(lockapi.Options{})
		p := c.Mutex("x").AcquireAsync(w.Ctx)
		w.WantPosition(p, 1)
		forbid(l, api.OpAcquire)
		ctx, cancel := context.WithTimeout(w.Ctx, time.Minute)
		defer cancel()
		if _, err := p.Position(ctx); !errors.Is(err, lockapi.ErrForbidden) {
			t.Errorf("got %v; want ErrForbidden", err)
		}
		l.Heal()
		w.WantPosition(p, 1)
		w.Release(held)
		w.Release(w.Granted(p))
	})
}

// A session is opened, and then the policy denies attaching to it.
func TestForbiddenAttach(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		healthy := l.Backend
		l.Backend = noAttach{healthy}
		if _, err := c.Mutex("x").Acquire(w.Ctx); !errors.Is(err, lockapi.ErrForbidden) {
			t.Errorf("got %v; want ErrForbidden", err)
		}
		l.Backend = healthy
		w.Release(w.Acquire(c.Mutex("x")))
	})
}

type noAttach struct{ backend.Backend }

func (noAttach) Attach(context.Context, backend.Attachment) (<-chan api.Outcome, error) {
	return nil, lockapi.ErrForbidden
}
