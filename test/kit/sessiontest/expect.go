package sessiontest

import (
	"context"
	"errors"
	"runtime"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
)

func (w *World) WantPosition(p *lockapi.Pending, want int) {
	w.T.Helper()
	if n, err := p.Position(w.Ctx); n != want || err != nil {
		w.T.Fatalf("position %d, %v; want %d", n, err, want)
	}
}

// Limited is a backend with reduced capabilities.
type Limited struct {
	backend.Backend
	Has capability.Set
}

func (l *Limited) Capabilities() capability.Set { return l.Has }

func (w *World) Timeout(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(w.Ctx, d)
	w.T.Cleanup(cancel)
	return ctx
}

// WantSettled fails if the client's session leaves a sequence number unsettled that it no longer
// needs, which would fill up the window.
func (w *World) WantSettled(c *lockapi.Client, l *Line) {
	w.T.Helper()
	for range 2 {
		w.Release(w.Acquire(c.Mutex("settled")))
	}
	all := l.Executed(api.OpRelease)
	if last := all[len(all)-1]; last.Seq-last.Mark > 2 {
		w.T.Errorf("the mark stayed at %d while seq came to %d", last.Mark, last.Seq)
	}
	w.WantWindowKept(l)
}

func (w *World) WantNoWaiters(name string) {
	w.T.Helper()
	synctest.Wait()
	if v := w.Show(name); len(v.Waiters) > 0 {
		w.T.Fatalf("unexpected waiters: %+v", v.Waiters)
	}
}

// WantWindowKept fails if the client has reused a sequence number or used an invalid one.
func (w *World) WantWindowKept(l *Line) {
	w.T.Helper()
	for _, s := range l.Executed() {
		if s.Result.Status == api.StatusSeqReused || s.Result.Status == api.StatusInvalid {
			w.T.Fatalf("command %+v: %+v", s.Command, s.Result)
		}
	}
}

func Hang(ctx context.Context) (api.Result, error) {
	<-ctx.Done()
	return api.Result{}, errors.Join(ErrLine, ctx.Err())
}

// Granted returns the grant of a pending acquire, which must succeed.
func (w *World) Granted(p *lockapi.Pending) *lockapi.Grant {
	w.T.Helper()
	g, err := p.Result()
	if err != nil {
		w.T.Error(err)
		runtime.Goexit() // Fatal is for the test's own goroutine
	}
	if !g.Valid() {
		w.T.Errorf("%q is not valid", g.Name)
	}
	return g
}

// An Acquiring is any handle's Acquire.
type Acquiring = func(context.Context) (*lockapi.Grant, error)

// Take performs an acquire that must succeed.
func (w *World) Take(acquire Acquiring) *lockapi.Grant {
	w.T.Helper()
	g, err := acquire(w.Ctx)
	if err != nil {
		w.T.Fatal(err)
	}
	if !g.Valid() {
		w.T.Fatalf("%q is not valid", g.Name)
	}
	return g
}

// Taking runs Take in the background.
func (w *World) Taking(acquire Acquiring) <-chan *lockapi.Grant {
	taken := make(chan *lockapi.Grant, 1)
	go func() {
		defer close(taken)
		g, err := acquire(w.Ctx)
		if err != nil {
			w.T.Errorf("acquire: %v", err)
			return
		}
		taken <- g
	}()
	synctest.Wait() // until it is queued or granted
	return taken
}

// PermitsOf returns an Acquiring for n of a semaphore's permits.
func PermitsOf(s *lockapi.Semaphore, n int) Acquiring {
	return func(ctx context.Context) (*lockapi.Grant, error) { return s.Acquire(ctx, n) }
}

// RunOf returns the function that starts a run of j.
func RunOf(j *lockapi.Job) Acquiring {
	return func(ctx context.Context) (*lockapi.Grant, error) { return j.Start(ctx, lockapi.StartOptions{}) }
}
