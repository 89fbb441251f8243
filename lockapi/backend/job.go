package backend

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// A TickError says why a tick did not start its job. It matches ErrNotDue if there was nothing to
// do, ErrNotAcquired if the slot was due but could not start, ErrConflict if the job has another
// schedule, and otherwise ErrInvalid.
type TickError struct {
	Verdict api.Verdict
	// Slot is the tick's slot, Deadline the end of its window, and Next the following slot. They
	// are zero if the schedule is invalid.
	Slot, Deadline, Next time.Time

	details api.TickResult
}

// NewTickError returns the error for the result of a tick that did not start its job.
func NewTickError(t api.TickResult) *TickError {
	return &TickError{t.Verdict, TimeOf(t.Slot.At), TimeOf(t.Slot.Deadline), TimeOf(t.Slot.Next), t}
}

// TimeOf converts a wall-clock time to UTC, and 0 to the zero time.
func TimeOf(t api.WallTime) time.Time {
	if t == 0 {
		return time.Time{}
	}
	return time.Unix(0, int64(t)).UTC()
}

func (e *TickError) Error() string {
	slot, t := "the slot of "+e.Slot.Format(time.RFC3339), &e.details
	switch e.Verdict {
	case api.TickDue:
		return "not acquired: " + slot + " is due, but did not get its lock in time"
	case api.TickDone:
		return "not due: " + slot + " has succeeded"
	case api.TickClaimed:
		return "not due: another tick has claimed " + slot
	case api.TickClosed:
		return "not due: " + slot + " could start only until " + e.Deadline.Format(time.RFC3339)
	case api.TickConflict:
		return fmt.Sprintf("two schedules: the job has %v, and this tick has %v; give each job its own name, "+
			"or change the schedule with lockd jobs schedule, or by passing the old one as --replaces (in code: replaces)",
			t.Stored, t.Given)
	case api.TickSkewed:
		return fmt.Sprintf("clock skew: the tick's time is %v from the node's, and the limit is %v; synchronize the clocks",
			time.Duration(t.Skew).Abs().Round(time.Second), time.Duration(api.TickSkewMax))
	case api.TickFuture:
		return "clock skew: the job's last successful slot is in the node's future; " +
			"synchronize the clocks, and then run lockd jobs schedule if this persists"
	case api.TickBadZone:
		return fmt.Sprintf("unknown time zone %q: use an IANA name, such as Europe/Berlin; "+
			"an embedded node needs the host's zone database, or an import of time/tzdata", t.Given.Zone)
	default:
		return fmt.Sprintf("invalid schedule %q: use a cron expression that matches at least once a year, "+
			"such as \"0 3 * * *\", or @every with a divisor of a day", t.Given.Expression)
	}
}

// Is matches the error that the type's comment names.
func (e *TickError) Is(target error) bool {
	switch {
	case e.Verdict == api.TickDue:
		return target == ErrNotAcquired
	case e.Verdict == api.TickConflict:
		return target == ErrConflict
	case e.Verdict.Status() == api.StatusNotDue:
		return target == ErrNotDue
	}
	return target == ErrInvalid
}

// tickErrorOr returns the error of a result that is a tick's, and otherwise plain.
func tickErrorOr(plain error, r *api.Result) error {
	if t, is := r.Tick(); is {
		return NewTickError(t)
	}
	return plain
}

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
