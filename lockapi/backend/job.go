package backend

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// An OverlapError is the ErrNotAcquired of a tick that finds the run of an earlier tick still
// running. Only one of the hosts gets it for each tick.
type OverlapError struct {
	Token   uint64        // of that run
	Running time.Duration // for how long it has been running
	Skipped int           // ticks so far, including this one
}

func (e *OverlapError) Error() string {
	return fmt.Sprintf("not acquired: an earlier run has been running for %v", e.Running.Round(time.Second))
}

// Is matches ErrNotAcquired.
func (e *OverlapError) Is(target error) bool { return target == ErrNotAcquired }

// Admit prepares a valid command for the log. It hashes the secret and the hold key, and stamps a
// command about a job with this host's wall-clock time. A backend calls it once, before it orders
// or forwards c.
func Admit(c *api.Command) {
	if c.HasSecret() {
		c.Secret = HashSecret(c.Secret)
	}
	c.HoldKey = api.HashHoldKey(c.HoldKey)
	if c.Job != nil {
		c.Clock = api.WallTime(time.Now().UnixNano())
	}
}
