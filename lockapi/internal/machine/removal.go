package machine

import (
	"context"
	"maps"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/internal/delivery"
)

// A waiter leaves the state machine's queue first, and the external store's queue a request later.
// Until then it can block other processes, so its client must not learn that it has left. That
// holds for the response to a withdrawal, and for the event of a timeout, whichever ended the wait.

// Remove runs f in the background, and closes done when it returns. f removes from the external
// store what has ended in the state machine. The mutex is held.
func (m *Machine) Remove(done chan struct{}, f func()) {
	m.removals[done] = struct{}{}
	m.Go(func() {
		f()
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.removals, done)
		close(done)
	})
}

// AwaitRemovals waits for the removals that are in progress, or returns ctx's error. The mutex must
// not be held.
func (m *Machine) AwaitRemovals(ctx context.Context) error {
	m.mu.Lock()
	pending := slices.Collect(maps.Keys(m.removals))
	m.mu.Unlock()
	for _, done := range pending {
		select {
		case <-done:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Deliver passes an event to its readers. A timeout waits for the removals that have begun by the
// time the caller unlocks the mutex.
func (m *Machine) Deliver(ctx context.Context, o *api.Outcome, readers *delivery.Table) {
	if o.Result.Status != api.StatusTimeout {
		readers.Deliver(o)
		return
	}
	timeout := *o
	m.Go(func() {
		if m.AwaitRemovals(ctx) == nil {
			readers.Deliver(&timeout)
		}
	})
}
