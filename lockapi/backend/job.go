package backend

import (
	"cmp"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
)

// A TickError says why a tick did not start its job. It matches ErrNotDue if there was nothing to
// do, ErrNotRun if the slot has not succeeded but could not start, and otherwise ErrInvalid.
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

// Result returns the result that e describes.
func (e *TickError) Result() api.TickResult { return e.details }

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
		return "not run: " + slot + " is due, but did not get its lock in time"
	case api.TickDone:
		return "not due: " + slot + " has succeeded"
	case api.TickClaimed:
		return "not due: another tick has claimed " + slot
	case api.TickClosed:
		return "not run: " + slot + " has not succeeded, and could start only until " + e.Deadline.Format(time.RFC3339)
	case api.TickSkipped:
		return "not due: " + slot + " began during an earlier run, within its time limit"
	case api.TickPredates:
		return "not due: " + slot + " is older than the job's schedule"
	case api.TickExhausted:
		if t.Cause != "" {
			return "not run: " + slot + ": " + usertext.Line(t.Cause) +
				"; only a forced run (lockd run --force) can start it"
		}
		return "not run: " + slot + " has not succeeded, and has no attempts left"
	case api.TickForgotten:
		return "not run: the job was forgotten while this tick waited for " + slot
	case api.TickOtherWork:
		return "different work under one name: another command, or a call with other arguments, has ticked for " + slot +
			"; give each its own job name (lockd run --job)"
	case api.TickSkewed:
		return fmt.Sprintf("clock skew: the tick's time is %v from the node's, and the limit is %v; synchronize the clocks",
			time.Duration(t.Skew).Abs().Round(time.Second), time.Duration(api.TickSkewMax))
	case api.TickFuture:
		return "clock skew: the job's last successful slot is in the node's future; " +
			"synchronize the clocks, and then run lockd jobs schedule if this persists"
	case api.TickBadTZ:
		return cmp.Or(usertext.Line(t.Cause), fmt.Sprintf("unknown time zone %q", t.Given.TZ))
	default:
		return fmt.Sprintf("invalid schedule %q: %s", t.Given.Expression,
			cmp.Or(usertext.Line(t.Cause), "the node cannot evaluate it"))
	}
}

// Is matches the error that the type's comment names.
func (e *TickError) Is(target error) bool {
	switch {
	case e.Verdict == api.TickDue, e.Verdict.Status() == api.StatusBusy:
		return target == ErrNotRun
	case e.Verdict.Status() == api.StatusNotDue:
		return target == ErrNotDue
	}
	return target == ErrInvalid
}

// tickErrorOr returns the error of a result that is a tick's, and otherwise plain. If the
// verdict is a newer node's, the status decides.
func tickErrorOr(plain error, r *api.Result) error {
	t, is := r.Tick()
	switch {
	case !is:
		return plain
	case api.VerdictNamed(t.Verdict.String()) != 0:
		return NewTickError(t)
	case r.Status == api.StatusBusy, r.Status == api.StatusTimeout:
		plain = ErrNotRun
	}
	return fmt.Errorf("%w (unknown verdict %d; the node is probably newer than this client)", plain, t.Verdict)
}
