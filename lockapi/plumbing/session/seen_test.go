package session_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/manager"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

type function = func(context.Context, lockapi.Token) error

// running calls a wrapper with a function that ignores its context, and runs until stop.
func running(wrapper func(function) error) (work context.Context, stop func() error) {
	began, end, result := make(chan context.Context), make(chan struct{}), make(chan error)
	go func() {
		result <- wrapper(func(ctx context.Context, _ lockapi.Token) error {
			began <- ctx
			<-end
			return ctx.Err()
		})
	}()
	return <-began, sync.OnceValue(func() error {
		close(end)
		return <-result
	})
}

// outage makes the clients lose their grants, and waits until they have noticed.
func (w *world) outage() {
	w.Stall(ttl)
	time.Sleep(ttl / 2)
}

// A form is a way to work under a grant.
type form struct{ function, notified, checks bool }

func (f form) hasGracePeriod() bool { return f.checks || f.notified && !f.function }

func (f form) begin(w *world, g *lockapi.Grant) (stop func() error) {
	if f.notified {
		g.Done()
	}
	if !f.function {
		return func() error { return g.Release(w.Ctx) }
	}
	_, stop = running(func(f function) error { return g.Do(w.Ctx, f) })
	return stop
}

// Two entries share one hold, which lasts for as long as either needs it.
//
//fault:unseen-loss-is-released
//fault:limit-releases-under-work
func TestRetentionOfEveryPair(t *testing.T) {
	var forms []form
	for bits := range 8 {
		forms = append(forms, form{bits&1 != 0, bits&2 != 0, bits&4 != 0})
	}
	for _, outer := range forms {
		for _, inner := range forms {
			t.Run(fmt.Sprintf("%+v,%+v", outer, inner), func(t *testing.T) {
				inWorld(t, func(_ *testing.T, w *world) {
					c, _ := w.Client(lockapi.Options{Logger: slog.New(slog.DiscardHandler)})
					w.checkPair(c, [2]form{outer, inner}, 0)
					w.checkPair(c, [2]form{outer, inner}, 1)
				})
			})
		}
	}
}

// checkPair takes two entries through an outage, and stops the one with the index last after the
// other.
func (w *world) checkPair(c *lockapi.Client, pair [2]form, last int) {
	var grants [2]*lockapi.Grant
	var stops [2]func() error
	for i, f := range pair {
		grants[i] = w.Acquire(c.Mutex("x").WithReentrantOwner("me"))
		stops[i] = f.begin(w, grants[i])
		defer func() { _ = stops[i]() }()
	}
	w.outage()
	for i, f := range pair {
		if f.checks {
			require.False(w.T, grants[i].Valid())
		}
	}
	w.wantRetained(c, gracePeriod-ttl)
	w.wantHeldAfter(ttl, "x", !pair[0].hasGracePeriod() || !pair[1].hasGracePeriod())
	require.ErrorIs(w.T, stops[1-last](), lockapi.ErrLost)
	w.wantHeldAfter(2*gracePeriod, "x", !pair[last].hasGracePeriod())
	require.ErrorIs(w.T, stops[last](), lockapi.ErrLost)
	w.WantIdle("x")
}

func (w *world) wantHeldAfter(d time.Duration, name string, want bool) {
	w.T.Helper()
	time.Sleep(d)
	synctest.Wait()
	require.Equal(w.T, want, w.Show(name).Holds > 0, "whether %q is held", name)
}

func TestGracePeriodStartsAtTheFirstCall(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{Logger: slog.New(slog.DiscardHandler)})
		var g *lockapi.Grant
		var nested context.Context
		for name, call := range map[string]func(){
			"Err":         func() { _ = g.Err() },
			"Valid":       func() { g.Valid() },
			"ValidUntil":  func() { g.ValidUntil() },
			"Done":        func() { g.Done() },
			"Context":     func() { kit.GrantContext(g) },
			"Extend":      func() { _ = g.Extend(w.Ctx, time.Hour) },
			"Store":       func() { _ = g.Store(w.Ctx, "v") },
			"Upgrade":     func() { _, _ = g.Upgrade(w.Ctx) },
			"StoreWithin": func() { assert.ErrorIs(t, c.StoreWithin(nested, g.Name, "v"), lockapi.ErrLost) },
		} {
			m := c.Mutex(name)
			earlier := w.Acquire(m)
			w.Release(earlier)
			g = w.Acquire(m)
			ctx, cancel := g.Context(w.Ctx)
			cancel() // so it notifies nobody
			nested = context.WithoutCancel(ctx)
			w.outage()
			<-earlier.Done()
			require.ErrorIs(t, earlier.Err(), lockapi.ErrNotHeld)
			w.wantHeldAfter(2*gracePeriod, name, true)
			call()
			w.wantHeldAfter(gracePeriod-1, name, true)
			call()
			w.wantHeldAfter(1, name, false)
		}
	})
}

// logLines collects a logger's output.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "a lost lock") {
		l <- string(line)
	}
	return len(line), nil
}

//fault:lost-leader-stays
func TestLostLeaderMakesWay(t *testing.T) {
	periods := map[time.Duration]time.Duration{2 * time.Second: 30 * time.Second, time.Minute: 3 * time.Minute}
	for ttl, period := range periods {
		inWorld(t, func(t *testing.T, w *world) {
			log := make(logLines, 10)
			c, _ := w.Client(lockapi.Options{TTL: ttl, Logger: slog.New(slog.NewTextHandler(log, nil))})
			for range 2 {
				ctx, cancel := context.WithCancel(w.Ctx)
				work, stop := running(func(f function) error { return election.New(c, "x", "me").Run(ctx, f) })
				defer stop()
				defer cancel()
				w.Stall(ttl)
				<-work.Done()
				w.wantHeldAfter(period-1, "x", true)
				w.wantHeldAfter(1, "x", false)
				require.Len(t, log, 2)
				assert.Regexp(t, "WARN.*its function has not returned.*name=x", <-log)
				assert.Regexp(t, "ERROR.*grace period.*name=x period="+period.String(), <-log)
			}
		})
	}
}

//fault:grace-period-ends-job
func TestJobHasNoGracePeriod(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		g := w.Take(sessiontest.RunOf(c.Job("x", job.Spec{})))
		w.outage()
		require.False(t, g.Valid())
		w.wantRetained(c, 2*gracePeriod)
	})
}

// The calls could be those of a background goroutine.
func TestNestedCallsDoNotCountForAFunction(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		work, stop := running(func(f function) error { return c.Mutex("x").Do(w.Ctx, f) })
		defer stop()
		inner, err := c.Mutex("y").Acquire(work)
		require.NoError(t, err)
		w.Acquire(c.Mutex("unrelated"))
		w.outage()
		require.False(t, inner.Valid())
		wantOuterLoss(t, c.Mutex("z").Do(work, nil))
		w.wantHeldAfter(2*gracePeriod, "x", true)
		w.wantHeldAfter(0, "y", false)
		w.wantHeldAfter(0, "unrelated", true)
	})
}

// The manager watches its grants for its statistics, which is not the program's look.
func TestRetentionOfAManagersHold(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		second := &world{w.Another()}
		defer second.Close()
		worlds, m := map[string]*world{"x": w, "y": second}, manager.New()
		for name, w := range worlds {
			c, _ := w.Client(lockapi.Options{})
			require.NoError(t, m.Register(name, manager.Service{Name: name, Client: c}, lockapi.Exclusive(name)))
		}
		for _, end := range []func(*manager.Hold){
			func(h *manager.Hold) { h.Valid() },
			func(h *manager.Hold) { h.Done() },
			func(h *manager.Hold) { assert.ErrorIs(t, h.Release(w.Ctx), lockapi.ErrLost) },
		} {
			hold, err := m.AcquireAll(w.Ctx, "x", "y")
			require.NoError(t, err)
			for name, w := range worlds {
				w.outage()
				w.wantHeldAfter(2*gracePeriod, name, true)
			}
			end(hold)
			w.wantHeldAfter(gracePeriod, "x", false)
			second.WantIdle("y")
		}
	})
}
