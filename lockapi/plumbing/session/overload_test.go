package session_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

func TestOverloadErrorKinds(t *testing.T) {
	err := fmt.Errorf("node n1: %w", &backend.OverloadError{What: "streams of one node: 4096", RetryAfter: time.Second})
	if !errors.Is(err, lockapi.ErrOverloaded) || !errors.Is(err, lockapi.ErrUnavailable) ||
		errors.Is(err, lockapi.ErrUnknown) ||
		errors.Is(err, lockapi.ErrLimit) {
		t.Errorf("kinds of %v", err)
	}
	const want = "node n1: overloaded: refused before anything was done (streams of one node: 4096); try again in 1s"
	if err.Error() != want {
		t.Errorf("%q, want %q", err, want)
	}
}

// The backoff is at least RetryAfter, jittered and capped.
func TestPauseAfter(t *testing.T) {
	for _, c := range []struct{ asked, least, most time.Duration }{
		{0, 0, 10 * time.Millisecond},
		{2 * time.Second, 2 * time.Second, 3 * time.Second},
		{time.Hour, 10 * time.Second, 15 * time.Second},
		{-time.Second, 0, 10 * time.Millisecond},
	} {
		seen := map[time.Duration]bool{}
		for range 50 {
			d := backend.PauseAfter(&backend.OverloadError{RetryAfter: c.asked}, 0)
			if d < c.least || d > c.most {
				t.Errorf("asked for %v, paused for %v", c.asked, d)
			}
			seen[d] = true
		}
		if len(seen) < 2 {
			t.Errorf("asked for %v: always the same pause", c.asked)
		}
	}
}

// The client retries the acquire after RetryAfter. It succeeds and is executed only once.
func TestOverloadDelaysRetries(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		w.Release(w.Acquire(c.Mutex("warm")))
		l.Forget()
		full := time.Now().Add(8 * time.Second)
		l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			if c.Op == api.OpAcquire && time.Now().Before(full) {
				return api.Result{}, &backend.OverloadError{What: "a queue", RetryAfter: 3 * time.Second}
			}
			return pass()
		}, nil)
		w.Release(w.Acquire(c.Mutex("x")))
		asked := l.Sent(api.OpAcquire)
		for i := range asked[1:] {
			if apart := asked[i+1].At.Sub(asked[i].At); apart < 3*time.Second {
				t.Errorf("asked again after %v", apart)
			}
		}
		if len(l.Executed(api.OpAcquire)) != 1 {
			t.Errorf("executed %d times", len(l.Executed(api.OpAcquire)))
		}
		// A renewal does not wait until its session has expired.
		g := w.Take(c.Mutex("x").Acquire)
		full = time.Now().Add(ttl / 2)
		l.Behave(func(_ context.Context, _ api.Command, pass sessiontest.Pass) (api.Result, error) {
			if time.Now().Before(full) {
				return api.Result{}, &backend.OverloadError{What: "a queue", RetryAfter: time.Hour}
			}
			return pass()
		}, nil)
		time.Sleep(2 * ttl)
		if !g.Valid() {
			t.Error("a session waited for its own end")
		}
	})
}
