package session_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

type warned struct {
	lockapi.Warning
	at    time.Time
	valid int // grants that were valid at the time
}

// warning returns a client that warns, and its warnings.
func (w *world) warning(o lockapi.Options) (*lockapi.Client, *sessiontest.Line, <-chan warned) {
	heard := make(chan warned, 100)
	o.OnWarning = func(said lockapi.Warning) {
		valid := 0
		for _, g := range said.Grants {
			if g.Valid() {
				valid++
			}
		}
		heard <- warned{said, time.Now(), valid}
	}
	c, l := w.Client(o)
	return c, l, heard
}

// quiet fails if there is a warning.
func (w *world) quiet(heard <-chan warned) {
	w.T.Helper()
	synctest.Wait()
	select {
	case said := <-heard:
		w.T.Errorf("warned of %v: %+v", said.Kind, said)
	default:
	}
}

func (w *world) awaitWarning(heard <-chan warned, kind lockapi.WarningKind, grants, valid int) warned {
	w.T.Helper()
	select {
	case said := <-heard:
		if said.Kind != kind || len(said.Grants) != grants || said.valid != valid {
			w.T.Errorf("warned of %v with %d grants, %d valid; want %v with %d, %d valid",
				said.Kind, len(said.Grants), said.valid, kind, grants, valid)
		}
		return said
	case <-time.After(3 * ttl):
		w.T.Fatalf("no word of %v", kind)
		return warned{}
	}
}

// The service does not respond. One warning comes WarnBefore ahead of the loss, and a second when
// the service recovers or everything is lost.
func TestWarning(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		const before = 4 * time.Second
		c, l, heard := w.warning(lockapi.Options{WarnBefore: before})
		g, _ := w.Take(c.Mutex("x").Acquire), w.Take(c.RWMutex("y").RAcquire)
		time.Sleep(time.Minute)
		w.quiet(heard) // all is well
		for range 5 {  // renewal times include jitter
			l.Cut()
			said := w.awaitWarning(heard, lockapi.WarnEndangered, 2, 2)
			if left := g.ValidUntil().Sub(said.at); !near(left, before) || !near(said.Until.Sub(said.at), before) {
				t.Errorf("warned %v before the end, and said %v", left, said.Until.Sub(said.at))
			}
			time.Sleep(before / 2)
			w.quiet(heard) // once is enough
			l.Heal()
			w.awaitWarning(heard, lockapi.WarnAverted, 2, 2)
			time.Sleep(ttl)
		}
		time.Sleep(time.Minute)
		w.quiet(heard)

		l.Cut()
		w.awaitWarning(heard, lockapi.WarnEndangered, 2, 2)
		lost := w.awaitWarning(heard, lockapi.WarnLost, 2, 0)
		if !errors.Is(lost.Cause, lockapi.ErrLost) || g.Err() != lost.Cause {
			t.Errorf("cause %v, of the grant %v", lost.Cause, g.Err())
		}
		l.Heal()
		time.Sleep(time.Minute)
		w.quiet(heard)
	})
}

// A warning ends when nothing is held, when the session ends, or with Close, which sends no further
// warning.
func TestWarningEnds(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l, heard := w.warning(lockapi.Options{}) // 3 s of 10 s
		l.Cut()
		time.Sleep(2 * ttl)
		w.quiet(heard) // it holds nothing
		l.Heal()
		g := w.Take(c.Mutex("x").Acquire)
		l.Cut()
		said := w.awaitWarning(heard, lockapi.WarnEndangered, 1, 1)
		if left := said.Until.Sub(said.at); !near(left, (ttl-sessiontest.MarginOf(ttl))/3) {
			t.Errorf("warned %v before the end", left)
		}
		ended, cancel := context.WithCancel(w.Ctx)
		cancel()
		_ = g.Release(ended)
		w.awaitWarning(heard, lockapi.WarnAverted, 0, 0)
		l.Heal()

		g = w.Take(c.Mutex("x").Acquire)
		l.Cut()
		w.awaitWarning(heard, lockapi.WarnEndangered, 1, 1)
		l.Behave(func(context.Context, api.Command, sessiontest.Pass) (api.Result, error) {
			return api.Result{Status: api.StatusSessionGone}, nil
		}, nil)
		if lost := w.awaitWarning(heard, lockapi.WarnLost, 1, 0); !errors.Is(lost.Cause, lockapi.ErrSessionGone) {
			t.Errorf("cause %v", lost.Cause)
		}
		l.Heal()
		w.Release(w.Take(c.Mutex("y").Acquire))
		w.Take(c.Mutex("y").Acquire)
		l.Cut()
		w.awaitWarning(heard, lockapi.WarnEndangered, 1, 1)
		l.Heal()
		require.NoError(t, c.Close(w.Ctx))
		synctest.Wait()
		select {
		case said := <-heard: // a response during or before Close can avert the warning
			if said.Kind != lockapi.WarnAverted {
				t.Errorf("got %+v; want WarnAverted", said)
			}
		default:
		}
		time.Sleep(ttl) // lets the first session, never closed, expire
		_ = g
	})
}

// The callback may release, acquire, and close the client.
func TestWarningCallback(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var c *lockapi.Client
		done := make(chan error, 2)
		c, l := w.Client(lockapi.Options{OnWarning: func(said lockapi.Warning) {
			ctx, cancel := context.WithTimeout(w.Ctx, time.Second)
			defer cancel()
			for _, g := range said.Grants {
				_ = g.Release(ctx)
			}
			if said.Kind == lockapi.WarnEndangered {
				done <- c.Close(ctx)
			}
		}})
		g := w.Take(c.Mutex("x").Acquire)
		l.Cut()
		assert.ErrorIs(t, <-done, lockapi.ErrUnknown, "close")
		if g.Valid() {
			t.Error("valid after close")
		}
		w.Clients = nil
		time.Sleep(ttl)
		w.WantIdle("x")
	})
}

func TestWarningOptions(t *testing.T) {
	b := mem.New()
	defer b.Close()
	none := func(lockapi.Warning) {}
	for _, c := range []struct {
		o    lockapi.Options
		want string
	}{
		{lockapi.Options{OnWarning: none, WarnBefore: -1}, "WarnBefore is -1ns; with a TTL of 10s it must be 0 to 4.5"},
		{lockapi.Options{OnWarning: none, WarnBefore: 5 * time.Second}, "it must be 0 to 4.5"},
		{lockapi.Options{OnWarning: none, WarnBefore: time.Second, TTL: time.Second}, "with a TTL of 1s it must be 0 to 35"},
		{lockapi.Options{WarnBefore: time.Second}, "OnWarning is not"},
	} {
		if _, err := lockapi.New(b, c.o); !errors.Is(err, lockapi.ErrInvalid) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v does not say: %s", err, c.want)
		}
	}
	for _, o := range []lockapi.Options{ // the limits are inclusive
		{OnWarning: none, TTL: 12 * time.Second, WarnBefore: 5400 * time.Millisecond},
		{TTL: time.Duration(api.TTLMin)}, {TTL: time.Duration(api.TTLMax)},
	} {
		if _, err := lockapi.New(&sessiontest.Limited{}, o); err != nil {
			t.Error(err)
		}
	}
}
