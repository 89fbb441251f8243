package session_test

import (
	"context"
	"errors"
	"sync"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/sessiontest"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A mortal is the connection of a process that crashes at a step: from then on it sends and
// receives nothing.
type mortal struct {
	backend.Backend
	crash func() bool // called at each step until it returns true
	after bool        // the step is executed, but its response is lost

	mu   sync.Mutex // guards the field below
	dead bool
}

// mortal returns a client that crashes. bury stops its goroutines.
func (w *world) mortal(o lockapi.Options, crash func() bool, after bool) (c *lockapi.Client, bury func()) {
	w.T.Helper()
	m := &mortal{Backend: w.Machine.Another(), crash: crash, after: after}
	o.TTL, o.Label = ttl, "mortal"
	c, err := lockapi.New(w.Clocked(m), o)
	if err != nil {
		w.T.Fatal(err)
	}
	return c, func() {
		m.mu.Lock()
		m.dead = true
		m.mu.Unlock()
		ended, cancel := context.WithCancel(context.Background())
		cancel()
		_ = c.Close(ended)
	}
}

// lives reports whether a step is executed, and whether its response is received.
func (m *mortal) lives() (acts, hears bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.dead {
		return false, false
	}
	if m.crash() {
		m.dead = true
		return m.after, false
	}
	return true, true
}

func (m *mortal) Do(ctx context.Context, c api.Command) (api.Result, error) {
	acts, hears := m.lives()
	if acts {
		r, err := m.Backend.Do(context.Background(), c)
		if hears {
			return r, err
		}
	}
	return sessiontest.Hang(ctx)
}

func (m *mortal) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	acts, hears := m.lives()
	if acts {
		in, err := m.Backend.Attach(ctx, a)
		if hears {
			return in, err
		}
		if err == nil {
			go func() {
				for range in { // the events are lost
				}
			}()
		}
	}
	<-ctx.Done()
	return nil, errors.Join(sessiontest.ErrLine, ctx.Err())
}

func (m *mortal) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	acts, hears := m.lives()
	if acts && hears {
		return m.Backend.Inspect(ctx, q)
	}
	<-ctx.Done()
	return backend.View{}, errors.Join(lockapi.ErrUnavailable, ctx.Err())
}
