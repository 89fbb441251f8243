package backendtest

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// blockerClauses need a backend whose state machine knows every holder, as one that detaches does.
func blockerClauses() []clause {
	return []clause{
		{"a try, a timeout and a canceled wait name the holder at their end", detaches, namesHolder},
		{"an upgrade names another reader, and a reader the writer that is ahead", detaches, namesOthers},
	}
}

// blockedBy expects refuse to name who. The detail is absent if a slow response was repeated, so it
// asks again, but never accepts a wrong one.
func (u *user) blockedBy(who string, refuse func() (*lockapi.Grant, error)) *lockapi.NotAcquiredError {
	u.t.Helper()
	var err error
	for range 20 {
		_, err = refuse()
		if e, ok := errors.AsType[*lockapi.NotAcquiredError](err); ok {
			if e.Who != "backendtest for "+who || !errors.Is(err, lockapi.ErrNotAcquired) ||
				!strings.Contains(err.Error(), e.Who) {
				u.t.Fatalf("%v, with %#v; want %s", err, *e, who)
			}
			return e
		}
	}
	u.t.Fatalf("%v; want it to name %s", err, who)
	return nil
}

func namesHolder(t *testing.T, b backend.Backend) {
	holder, u := newUser(t, b), newUser(t, b)
	n := name("blocked")
	first := holder.take(holder.Mutex(n).WithNote("anna", "freeze"))
	both := u.All(lockapi.Exclusive(name("free")), lockapi.Exclusive(n))
	for _, refuse := range []func() (*lockapi.Grant, error){
		func() (*lockapi.Grant, error) { return u.Mutex(n).TryAcquire(u.ctx) },
		func() (*lockapi.Grant, error) { return both.TryAcquire(u.ctx) },
		func() (*lockapi.Grant, error) { return both.WithWait(200 * time.Millisecond).Acquire(u.ctx) },
	} {
		if e := u.blockedBy("anna", refuse); e.Name != n || e.Why != "freeze" || e.Queued || e.Since.IsZero() ||
			!e.Until.IsZero() {
			t.Errorf("%#v", *e)
		}
	}
	next := holder.queue(holder.Mutex(n).WithNote("bob", ""), 1)
	_ = u.blockedBy("bob", func() (*lockapi.Grant, error) {
		ctx, cancel := context.WithCancel(u.ctx)
		defer cancel()
		p := u.Mutex(n).AcquireAsync(ctx)
		if first.Valid() { // the holder changes during the wait
			u.waits(p, 2)
			if err := first.Release(u.ctx); err != nil {
				t.Fatal(err)
			}
			holder.granted(next)
		}
		u.waits(p, 1)
		cancel()
		<-p.Done()
		return p.Result()
	})
}

func namesOthers(t *testing.T, b backend.Backend) {
	u, other := newUser(t, b), newUser(t, b)
	n := name("read")
	own := u.take(reading{u.RWMutex(n).WithNote("myself", "")})
	other.take(reading{other.RWMutex(n).WithNote("anna", "")})
	_ = u.blockedBy("anna", func() (*lockapi.Grant, error) { return own.TryUpgrade(u.ctx) })
	other.queue(other.RWMutex(n).WithNote("bob", ""), 1)
	if e := u.blockedBy("bob", func() (*lockapi.Grant, error) { return u.RWMutex(n).TryRAcquire(u.ctx) }); !e.Queued {
		t.Errorf("%#v", *e)
	}
}
