package backend

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm"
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

func wallClock() fsm.WallTime { return fsm.WallTime(time.Now().UnixNano()) }

// Admit prepares a valid command for the log. It hashes the secret and the hold key, and stamps a
// command about a job with this host's wall-clock time. A backend calls it once, before it orders
// or forwards c.
func Admit(c *fsm.Command) {
	if c.HasSecret() {
		c.Secret = HashSecret(c.Secret)
	}
	c.HoldKey = fsm.HashHoldKey(c.HoldKey)
	if c.Job != nil {
		c.Clock = wallClock()
	}
}

// jobsOf runs a query for jobs.
func (q Query) jobsOf(v *fsm.View, limit int) (View, error) {
	if v.Level() < fsm.LevelSecond {
		return View{}, ErrorOf(fsm.Result{Status: fsm.StatusLevel, Value: uint64(fsm.LevelSecond)})
	}
	found := View{Index: v.Applied(), At: v.Now(), Clock: wallClock()}
	if q.Name == "" {
		found.Jobs, found.More = v.Jobs(q.Prefix, q.After, limit)
	} else if j, exists := v.Job(q.Name); exists {
		found.Jobs = []fsm.JobView{j}
	}
	return found, nil
}
