// Package sessiontest runs clients and agents against one state machine in virtual time, over
// connections with injectable faults. The tests of lockapi, lockapi/plumbing/session and
// transport/serving/agent share it.
package sessiontest

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// TTL is the clients' TTL.
const TTL = 10 * time.Second

// A World is one state machine and clients with faulty lines to it, in virtual time.
type World struct {
	T       *testing.T
	Machine *mem.Backend
	start   time.Time
	stalled atomic.Int64    // how long machine time was stopped
	Ctx     context.Context // ends after more virtual time than any test needs
	Clients []*lockapi.Client
	Agents  []*agent.Agent
	Lines   []*Line
}

// InWorld runs f in a synctest bubble and closes everything that it opened.
func InWorld(t *testing.T, f func(t *testing.T, w *World)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &World{T: t, Machine: mem.New(), start: time.Now()}
		var cancel context.CancelFunc
		w.Ctx, cancel = context.WithTimeout(t.Context(), 6*time.Hour)
		t.Cleanup(func() {
			// Goroutines such as Taking's must finish while they can still report. Afterwards they
			// would panic, which hides the test's own failure.
			time.Sleep(2 * Grace)
			synctest.Wait()
		})
		defer cancel()
		defer w.Close() // even after Fatal, or the bubble would panic with a deadlock
		f(t, w)
	})
}

// Another returns a second, unrelated service in the same bubble. The caller must close it.
func (w *World) Another() *World {
	return &World{T: w.T, Machine: mem.New(), start: w.start, Ctx: w.Ctx}
}

// Close closes the clients and the state machine.
func (w *World) Close() {
	for _, l := range w.Lines {
		l.Heal()
	}
	for _, c := range w.Clients {
		assert.NoError(w.T, c.Close(w.Ctx), "close")
	}
	for _, a := range w.Agents {
		assert.NoError(w.T, a.Close(w.Ctx), "close")
	}
	assert.NoError(w.T, w.Machine.Close())
}

// Now returns the virtual time since the world began, on the clients' clocks.
func (w *World) Now() time.Duration { return time.Since(w.start) + time.Duration(w.stalled.Load()) }

// Stall advances the clients' clocks by d, but not machine time, as if there were no leader.
func (w *World) Stall(d time.Duration) { w.stalled.Add(int64(d)) }

// Outage cuts all lines, and makes the clients' leases run out while their sessions remain. end
// returns once they have renewed them.
func (w *World) Outage() (end func()) {
	for _, l := range w.Lines {
		l.Cut()
	}
	synctest.Wait()
	w.Stall(TTL)
	time.Sleep(TTL / 8) // until every client has noticed
	return func() {
		for _, l := range w.Lines {
			l.Heal()
		}
		time.Sleep(TTL / 4)
		synctest.Wait()
	}
}

// Client returns a client and its line to the state machine.
func (w *World) Client(o lockapi.Options) (*lockapi.Client, *Line) {
	w.T.Helper()
	l := &Line{Backend: w.Machine.Another()}
	if o.TTL == 0 {
		o.TTL = TTL
	}
	if o.Label == "" {
		o.Label = "test"
	}
	c, err := lockapi.New(w.Clocked(l), o)
	if err != nil {
		w.T.Fatal(err)
	}
	w.Clients, w.Lines = append(w.Clients, c), append(w.Lines, l)
	return c, l
}

// Acquire is Acquire that must succeed.
func (w *World) Acquire(m *lockapi.Mutex) *lockapi.Grant {
	w.T.Helper()
	g, err := m.Acquire(w.Ctx)
	if err != nil {
		w.T.Errorf("acquire: %v", err)
		runtime.Goexit() // Fatal is for the test's own goroutine
	}
	if !g.Valid() {
		w.T.Errorf("acquire of %q gave a grant that is not valid", g.Name)
	}
	return g
}

// Begin runs acquire in the background. The channel is closed if it fails.
func (w *World) Begin(m *lockapi.Mutex) <-chan *lockapi.Grant {
	granted := make(chan *lockapi.Grant, 1)
	go func() {
		defer close(granted)
		granted <- w.Acquire(m)
	}()
	return granted
}

// Release is Release that must succeed.
func (w *World) Release(g *lockapi.Grant) {
	w.T.Helper()
	if g == nil {
		return // the acquire has failed
	}
	if err := g.Release(w.Ctx); err != nil {
		w.T.Errorf("release: %v", err)
	}
}

// Show returns the state of a lock.
func (w *World) Show(name string) api.LockView {
	w.T.Helper()
	v, err := w.Machine.Inspect(context.Background(), backend.Query{Name: name})
	if err != nil {
		w.T.Fatal(err)
	}
	return v.Locks[0]
}

// WantIdle fails the test if the lock has a holder or a waiter.
func (w *World) WantIdle(name string) {
	w.T.Helper()
	synctest.Wait()
	if v := w.Show(name); v.Kind != 0 || len(v.Holders) > 0 || len(v.Waiters) > 0 {
		w.T.Fatalf("%q is not idle: %+v", name, v)
	}
}

// Grace is how long a call waits for a response after its context ends, as documented.
const Grace = 100 * time.Millisecond

// MarginOf is the safety margin: how long before a deadline the client stops relying on a lease.
func MarginOf(TTL time.Duration) time.Duration { return max(TTL/10, 200*time.Millisecond) }

// Clocked makes clients of b use the world's clock.
func (w *World) Clocked(b backend.Backend) backend.Backend {
	return session.Clocked{Backend: b, Now: w.Now}
}

// NewClient returns a client that uses the clock now.
func NewClient(o lockapi.Options, b backend.Backend, now func() time.Duration) (*lockapi.Client, error) {
	return lockapi.New(session.Clocked{Backend: b, Now: now}, o)
}
