package membership

import (
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// lockRetention is how long a change can keep the lock between two steps. Its node requests the
// next step every stepInterval, unless it has failed or cannot reach the leader.
const lockRetention = 3 * time.Second

// A ChangeLock serializes membership steps on the leader: two concurrent steps could each be safe
// and together lose quorum. It is released between steps, because a change can wait for an hour
// until the operator starts the new node. Only a replacement that has removed the old voter keeps
// it, so that the replacement finishes first.
type ChangeLock struct {
	mu    sync.Mutex // guards the fields below
	id    api.Nonce
	what  string
	steps int // in progress; more than one if a step was retried
	until time.Duration
}

// Acquire takes the lock for one step of a change; the caller must call Release. If another change
// holds the lock, Acquire returns false and that change's description.
func (l *ChangeLock) Acquire(change api.Nonce, what string, now time.Duration) (other string, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.id != change && (l.steps > 0 || now < l.until) {
		return l.what, false
	}
	l.id, l.what = change, what
	l.steps++
	return "", true
}

// Held reports whether any change holds the lock.
func (l *ChangeLock) Held(now time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.steps > 0 || now < l.until
}

// Release ends a step. With keep, the change holds the lock for another lockRetention.
func (l *ChangeLock) Release(keep bool, now time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.steps--
	l.until = 0
	if keep {
		l.until = now + lockRetention
	}
}
