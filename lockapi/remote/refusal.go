package remote

import (
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// The Backend itself retries a read or an attach that an overloaded node refuses, while its callers
// only wait. So the refusal is its diagnosis until a retry succeeds, or none follows.

// refusalMargin is how long after its pause a retry can take to be refused again.
const refusalMargin = time.Second

type refusal struct {
	err   error
	until time.Time
}

// pauseAfterRefusal records a refusal, and returns how long to wait before retry n.
func (b *Backend) pauseAfterRefusal(err error, n int) time.Duration {
	pause := backend.PauseAfter(err, n)
	b.refused.Store(&refusal{err, time.Now().Add(pause + refusalMargin)})
	return pause
}

// currentRefusal returns the refusal that the Backend is retrying, or nil.
func (b *Backend) currentRefusal() error {
	if r := b.refused.Load(); r != nil && time.Now().Before(r.until) {
		return r.err
	}
	return nil
}
