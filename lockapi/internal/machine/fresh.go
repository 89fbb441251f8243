package machine

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A renewal is under way, of what a session has in a store outside this process.
type renewal struct {
	done chan struct{} // closed at its end
	err  error
}

// LockFresh locks the mutex when all that a session has in a store lives for another TTL, which Fresh says, so that the machine may renew
// the session, at this time. With an error it does not. Until then it has renew called, without the mutex.
func LockFresh[S interface{ Fresh(now time.Duration) bool }](
	ctx context.Context, m *Machine, sessions map[fsm.SessionID]S, id fsm.SessionID, renew func(S) error,
) error {
	for {
		m.mu.Lock()
		if !m.running {
			m.mu.Unlock()
			return backend.ErrClosed
		}
		s, known := sessions[id]
		if !known || s.Fresh(time.Duration(m.Freeze())) {
			return nil
		}
		r := m.renewals[id]
		if r == nil {
			r = &renewal{done: make(chan struct{})}
			m.renewals[id] = r
			m.Go(func() {
				r.err = renew(s)
				m.mu.Lock()
				defer m.mu.Unlock()
				delete(m.renewals, id)
				close(r.done)
			})
		}
		m.mu.Unlock()
		select {
		case <-r.done:
			if r.err != nil {
				return r.err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
