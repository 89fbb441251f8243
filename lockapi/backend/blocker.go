package backend

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
)

// A NotAcquiredError is the ErrNotAcquired of a result that says who was in the way.
type NotAcquiredError struct {
	api.Blocker
	At time.Time // when the result arrived
}

// Since returns when the blocker got the lock, or began to wait for it.
func (e *NotAcquiredError) Since() time.Time { return e.At.Add(-time.Duration(e.For)) }

// Until returns when the blocker's hold ends, or zero if it has no fixed end.
func (e *NotAcquiredError) Until() time.Time {
	if e.Left == 0 {
		return time.Time{}
	}
	return e.At.Add(time.Duration(e.Left))
}

// Error implements error. The Python and JavaScript clients have the same words.
func (e *NotAcquiredError) Error() string {
	who, since := usertext.Line(e.Who), " since "+Clock(e.Since(), e.At)
	switch e.Role {
	case api.BlockerHolds:
	case api.BlockerWrites:
		return "not acquired: a writer is ahead in the queue: " + who + ", waiting" + since
	default:
		return "not acquired: another client is ahead in the queue: " + who + ", waiting" + since
	}
	text := "not acquired: held by " + who + since
	if e.Left != 0 {
		text += " until " + Clock(e.Until(), e.At)
	}
	if e.Why != "" {
		text += ": " + usertext.Line(e.Why)
	}
	return text
}

// Unwrap returns ErrNotAcquired.
func (*NotAcquiredError) Unwrap() error { return ErrNotAcquired }

// Blocked returns the ErrNotAcquired of an acquire of specs. If there are several, it names the
// blocked one.
func Blocked(specs []api.LockSpec, b api.Blocker) error {
	err := &NotAcquiredError{b, time.Now()}
	if len(specs) > 1 {
		return fmt.Errorf("%q: %w", b.Name, err)
	}
	return err
}

// Clock formats a time for a message, including the date unless it is today.
func Clock(t, now time.Time) string {
	layout := "15:04"
	switch {
	case t.Year() != now.Year():
		layout = "2 January 2006 15:04"
	case t.YearDay() != now.YearDay():
		layout = "2 January 15:04"
	}
	return t.Format(layout)
}
