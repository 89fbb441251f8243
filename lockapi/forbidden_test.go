package lockapi_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// forbid has the policy of the cluster refuse all these ops, or everything.
func (l *line) forbid(only ...fsm.Op) {
	l.behave(func(_ context.Context, c fsm.Command, pass pass) (fsm.Result, error) {
		if len(only) == 0 || len(ops([]said{{Command: c}}, only...)) > 0 {
			return fsm.Result{}, fmt.Errorf("%w: who are you?", lockapi.ErrForbidden)
		}
		return pass()
	}, func(fsm.Outcome) bool { return false })
}

// The cluster gets a policy that does not know a client, which holds a lock and waits for another. Nobody tells it that its session has expired.
func TestForbiddenForLong(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.client(lockapi.Options{})
		w.acquire(other.Mutex("wanted"))
		c, l := w.client(lockapi.Options{})
		held := w.acquire(c.Mutex("x"))
		failed := make(chan error)
		go func() {
			_, err := c.Mutex("wanted").Acquire(w.ctx)
			failed <- err
		}()
		synctest.Wait()
		l.forbid()
		if err := <-failed; !errors.Is(err, lockapi.ErrForbidden) {
			t.Errorf("the acquire that waits: %v", err)
		}
		if cause := context.Cause(held.Context()); !errors.Is(cause, lockapi.ErrLost) {
			t.Errorf("cause %v", cause)
		}
		for range 2 {
			if _, err := c.Mutex("y").Acquire(w.ctx); !errors.Is(err, lockapi.ErrForbidden) {
				t.Errorf("another acquire: %v", err)
			}
		}
		l.heal()
		w.release(w.acquire(c.Mutex("x")))
	})
}

// A right that comes back within the TTL saves the session.
func TestForbiddenForAWhile(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.client(lockapi.Options{})
		first := w.acquire(other.Mutex("wanted"))
		c, l := w.client(lockapi.Options{})
		held := w.acquire(c.Mutex("x"))
		granted := w.begin(c.Mutex("wanted"))
		synctest.Wait()
		l.forbid()
		time.Sleep(ttl / 2)
		if _, err := c.Mutex("y").Acquire(w.ctx); !errors.Is(err, lockapi.ErrForbidden) {
			t.Errorf("an acquire meanwhile: %v", err)
		}
		l.heal()
		time.Sleep(3 * ttl)
		if !held.Valid() {
			t.Errorf("lost: %v", context.Cause(held.Context()))
		}
		w.release(first)
		w.release(<-granted)
		w.release(held)
	})
}

// There was no leader for longer than the TTL. The first node that answers again has an old policy, which does not know the client.
func TestForbiddenAfterAnOutage(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.client(lockapi.Options{})
		w.acquire(other.Mutex("wanted"))
		c, l := w.client(lockapi.Options{})
		p := c.Mutex("wanted").AcquireAsync(w.ctx)
		w.wantPosition(p, 1)
		before := c.Session()
		refuseOne := func() {
			refused := make(chan struct{})
			once := sync.OnceFunc(func() { close(refused) })
			l.behave(func(context.Context, fsm.Command, pass) (fsm.Result, error) {
				l.heal()
				once()
				return fsm.Result{}, lockapi.ErrForbidden
			}, nil)
			<-refused
		}
		refuseOne() // this one does not count any more after the next answer
		time.Sleep(2 * ttl)
		w.stall(2 * ttl)
		refuseOne()
		g, err := p.Result() // the other client has given up its lock
		if err != nil || c.Session() != before {
			t.Errorf("the session has not lasted: %v", err)
		}
		w.release(g)
	})
}

// An acquire is executed, and its answer lost. Then the policy forbids the name, so that it cannot be repeated.
func TestForbiddenAfterItWasSent(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.client(lockapi.Options{})
		w.release(w.acquire(c.Mutex("before")))
		l.behave(func(_ context.Context, c fsm.Command, pass pass) (fsm.Result, error) {
			if c.Op != fsm.OpAcquire {
				return pass()
			}
			_, _ = pass()
			l.forbid(fsm.OpAcquire)
			return fsm.Result{}, errLine
		}, nil)
		if _, err := c.Mutex("x").Acquire(w.ctx); !errors.Is(err, lockapi.ErrForbidden) || errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("%v", err)
		}
		w.wantIdle("x")
	})
}

// So many acquires are executed, and their answers lost, that there are not enough numbers to withdraw them all at once. Then the
// policy forbids their name. Their client can still release what else it has.
func TestManyForbiddenAfterTheyWereSent(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.client(lockapi.Options{})
		held, releaseAll := w.acquire(c.Mutex("held")), w.holdMany(c)
		l.loseAcquireResponses()
		ctx, cancel := context.WithTimeout(w.ctx, time.Minute)
		defer cancel()
		var asked sync.WaitGroup
		for range fsm.WindowSize {
			asked.Go(func() {
				if _, err := c.RWMutex("x").RAcquire(ctx); !errors.Is(err, lockapi.ErrForbidden) {
					t.Errorf("%v", err)
				}
			})
		}
		synctest.Wait()
		releaseAll()
		l.forbid(fsm.OpAcquire)
		asked.Wait()
		if err := held.Release(ctx); err != nil {
			t.Error(err)
			return
		}
		w.wantIdle("x")
	})
}

// The policy forbids a name for which an acquire waits. Its place is kept, but not told.
func TestForbiddenPosition(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.client(lockapi.Options{})
		held := w.acquire(other.Mutex("x"))
		c, l := w.client(lockapi.Options{})
		p := c.Mutex("x").AcquireAsync(w.ctx)
		w.wantPosition(p, 1)
		l.forbid(fsm.OpAcquire)
		ctx, cancel := context.WithTimeout(w.ctx, time.Minute)
		defer cancel()
		if _, err := p.Position(ctx); !errors.Is(err, lockapi.ErrForbidden) {
			t.Errorf("%v", err)
		}
		l.heal()
		w.wantPosition(p, 1)
		w.release(held)
		w.release(w.granted(p))
	})
}

// A session is opened, and then the policy forbids to attach to it.
func TestForbiddenAttach(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.client(lockapi.Options{})
		healthy := l.Backend
		l.Backend = noAttach{healthy}
		if _, err := c.Mutex("x").Acquire(w.ctx); !errors.Is(err, lockapi.ErrForbidden) {
			t.Errorf("%v", err)
		}
		l.Backend = healthy
		w.release(w.acquire(c.Mutex("x")))
	})
}

type noAttach struct{ backend.Backend }

func (noAttach) Attach(context.Context, backend.Attachment) (<-chan fsm.Outcome, error) {
	return nil, lockapi.ErrForbidden
}

// A resume that the policy forbids ends at once, and can be tried again.
func TestForbiddenResume(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		path := sessionFile(t)
		old, dead := w.client(filed(path))
		w.acquire(old.Mutex("x"))
		dead.cut()
		c, l := w.client(filed(path))
		l.forbid()
		if _, err := c.Resume(w.ctx); !errors.Is(err, lockapi.ErrForbidden) {
			t.Errorf("%v", err)
		}
		l.heal()
		if found := w.resume(c); len(found.Grants) != 1 {
			t.Errorf("%+v", found)
		}
	})
}
