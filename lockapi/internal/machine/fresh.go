package machine

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/lease"
)

// A renewal is an in-flight renewal of a session's state in an external store.
type renewal struct {
	done chan struct{} // closed on completion
	err  error
}

// Outlasts reports whether state in an external store, which was renewed age ago to last for life,
// outlasts a local lease of ttl that begins now. The store measures life with its own clock, so the
// whole of it needs a margin (L3), and not just the last TTL.
func Outlasts(age, life, ttl time.Duration) bool {
	return age+ttl-lease.Margin(ttl) < life-lease.Margin(life)
}

// LockFresh locks the mutex once Fresh reports that the session's state in the external store will
// live for another TTL, so that the state machine may renew the session now. Until then it calls
// renew, without the mutex. On error the mutex is not locked.
func LockFresh[S interface{ Fresh(now time.Duration) bool }](
	ctx context.Context, m *Machine, sessions map[api.SessionID]S, id api.SessionID, renew func(S) error,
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
		// While the client waits, only the store may expire its session (R1). etcd keeps a lease
		// through an outage, and an expiry here would then revoke it under the client's work.
		//fault:backend-expires-live-session skip
		m.State.KeepAlive(id, m.Now())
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
