package session_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

// A stuckLog is a log that stalls from a given message on, until free is closed.
type stuckLog struct {
	at   string
	free chan struct{}
	slog.Handler
}

func (s *stuckLog) Handle(_ context.Context, r slog.Record) error {
	if r.Message == s.at {
		<-s.free
	}
	return nil
}

// The log stalls when the first of two locks is lost, or as early as when the session opens. The
// session is still renewed, and both contexts end before other clients can get the locks.
func TestStuckLog(t *testing.T) {
	for _, at := range []string{"session opened", "grant lost"} {
		t.Run(at, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				log := &stuckLog{at, make(chan struct{}), slog.NewTextHandler(nil, nil)}
				defer close(log.free)
				c, l := w.Client(lockapi.Options{Logger: slog.New(log)})
				a, b := w.Acquire(c.Mutex("a")), w.Acquire(c.Mutex("b"))
				work := []context.Context{kit.GrantContext(a), kit.GrantContext(b)}
				time.Sleep(3 * ttl)
				synctest.Wait()
				if !a.Valid() || !b.Valid() || work[0].Err() != nil {
					t.Fatal("the session is not renewed")
				}
				l.Cut()
				other, _ := w.Client(lockapi.Options{})
				for i, name := range []string{"a", "b"} {
					w.Release(w.Acquire(other.Mutex(name)))
					if !errors.Is(context.Cause(work[i]), lockapi.ErrLost) {
						t.Errorf("two work under %s", name)
					}
				}
				l.Heal()
				w.Release(w.Acquire(c.Mutex("a"))) // with the next session
			})
		})
	}
}

// A warning callback that never returns delays neither renewals nor the end of contexts.
func TestStuckWarning(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		free := make(chan struct{})
		defer close(free)
		c, l := w.Client(lockapi.Options{OnWarning: func(lockapi.Warning) { <-free }})
		work := kit.GrantContext(w.Acquire(c.Mutex("a")))
		l.Cut()
		other, _ := w.Client(lockapi.Options{})
		w.Release(w.Acquire(other.Mutex("a")))
		if !errors.Is(context.Cause(work), lockapi.ErrLost) {
			t.Error("two work under a")
		}
		l.Heal()
		w.Release(w.Acquire(c.Mutex("a")))
	})
}
