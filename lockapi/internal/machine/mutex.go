package machine

import (
	"sync"

	"github.com/lockd-io/lockd/fsm/api"
)

// A Mutex guards a Machine and the backend's related state.
type Mutex struct {
	sync.Mutex
	frozen api.Instant // see Freeze; 0 if not frozen
}

// Unlock unlocks m and unfreezes machine time.
func (m *Mutex) Unlock() {
	m.frozen = 0
	m.Mutex.Unlock()
}

// Freeze returns the machine time and stops it until the mutex is unlocked. A response extends the
// client's local lease by one TTL. The backend has verified that this is safe at a particular
// instant, so the response must not carry a later time, however long the process is paused in
// between.
func (m *Machine) Freeze() api.Instant {
	m.mu.frozen = m.Now()
	return m.mu.frozen
}
