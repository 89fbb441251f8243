package lockapi

import (
	"cmp"
	"errors"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
)

// Each detail's err is the backend's error that it describes. In a literal, as in an application's
// test, it is nil, and the detail matches its sentinel all the same.

// A NotAcquiredError is the detail of ErrNotAcquired: who was in the way when the acquire ended.
// Extract it with errors.As. The error has none if the client has no right to read the lock, if the
// backend is Redis or etcd, or if the response had to be repeated.
type NotAcquiredError struct {
	Name string // the lock; of several, the first that was not available
	// Who names the other client for people, as listings do. It is not escaped, nor is Why.
	Who    string
	Why    string    // the reason that a holder has given, if any
	Queued bool      // Who is ahead in the queue rather than a holder
	Since  time.Time // when it got the lock, or began to wait
	Until  time.Time // the end of a hold that needs no renewal, such as a manual one; otherwise zero

	err error
}

func (e *NotAcquiredError) Error() string { return e.Unwrap().Error() }

// Unwrap returns an error that matches ErrNotAcquired.
func (e *NotAcquiredError) Unwrap() error { return cmp.Or(e.err, ErrNotAcquired) }

// An OverloadError is the detail of ErrOverloaded: which queue is full, and when to retry.
type OverloadError struct {
	What string // names the full queue and its limit
	// RetryAfter is how long the node asked to wait, or 0 if unknown. The client has done that for
	// as long as the call's context allowed.
	RetryAfter time.Duration

	err error
}

func (e *OverloadError) Error() string { return e.Unwrap().Error() }

// Unwrap returns an error that matches ErrOverloaded.
func (e *OverloadError) Unwrap() error { return cmp.Or(e.err, error(new(backend.OverloadError))) }

// A ConflictError is the detail of ErrConflict. Extract it with errors.As.
type ConflictError struct {
	Spec      LockSpec // what was requested; zero if unknown
	Semaphore bool     // whether the name is currently a semaphore
	Mode      Mode     // the mode in which the owner holds the name, if that is the conflict
	Limit     int      // the semaphore's current limit, if that is the conflict

	err error
}

func (e *ConflictError) Error() string { return e.Unwrap().Error() }

// Unwrap returns an error that matches ErrConflict.
func (e *ConflictError) Unwrap() error { return cmp.Or(e.err, ErrConflict) }

// A LimitError is the detail of ErrLimit. Extract it with errors.As.
type LimitError struct {
	Limit    string // describes the limit
	Value    uint64 // the total that the request would have reached
	Identity string // whose quota is exhausted; empty if the limit is not per client
	Allowed  uint64 // the identity's current quota

	err error
}

func (e *LimitError) Error() string { return e.Unwrap().Error() }

// Unwrap returns an error that matches ErrLimit.
func (e *LimitError) Unwrap() error { return cmp.Or(e.err, ErrLimit) }

// A DeadlockError is the detail of ErrDeadlock. Extract it with errors.As.
type DeadlockError struct {
	// Cycle starts with the rejected acquire and ends with a lock that its owner holds. It is empty
	// if the service did not report it.
	Cycle []Dependency

	err error
}

func (e *DeadlockError) Error() string { return e.Unwrap().Error() }

// Unwrap returns an error that matches ErrDeadlock.
func (e *DeadlockError) Unwrap() error { return cmp.Or(e.err, ErrDeadlock) }

// A Dependency is an edge in the wait-for graph: Waiter waits for a lock because of Blocker.
type Dependency struct {
	Name            string // empty if the client has no right to read the lock
	Waiter, Blocker Party
	Queued          bool // Blocker is ahead in the queue rather than a holder
}

// A TickError says why a tick did not start its job, and names its slot. It matches ErrNotRun, or
// ErrInvalid if the schedule, the job's name or a clock is wrong.
type TickError struct {
	Verdict job.Verdict
	// Slot is the tick's slot, Deadline the end of its window, and Next the following slot. They
	// are zero if the schedule is invalid.
	Slot, Deadline, Next time.Time

	err error
}

func (e *TickError) Error() string { return e.Unwrap().Error() }

// Unwrap returns an error that matches the verdict's sentinel.
func (e *TickError) Unwrap() error {
	if e.err != nil {
		return e.err
	}
	verdict := cmp.Or(api.VerdictNamed(string(e.Verdict)), api.TickDue)
	return &backend.TickError{Verdict: verdict, Slot: e.Slot, Deadline: e.Deadline, Next: e.Next}
}

// As translates the backend's error details into this package's types.
func (e opError) As(target any) bool {
	switch target := target.(type) {
	case **NotAcquiredError:
		n, ok := errors.AsType[*backend.NotAcquiredError](e.err)
		if ok {
			*target = &NotAcquiredError{n.Name, n.Who, n.Why, n.Role != api.BlockerHolds, n.Since(), n.Until(), n}
		}
		return ok
	case **ConflictError:
		c, ok := errors.AsType[*backend.ConflictError](e.err)
		if ok {
			semaphore := c.Kind == api.KindSemaphore
			*target = &ConflictError{publicSpec(c.Spec), semaphore, publicMode(c.Mode), int(c.Limit), c}
		}
		return ok
	case **LimitError:
		l, ok := errors.AsType[*backend.LimitError](e.err)
		if ok {
			*target = &LimitError{l.Limit.String(), l.Value, l.Identity, l.Allowed, l}
		}
		return ok
	case **OverloadError:
		o, ok := errors.AsType[*backend.OverloadError](e.err)
		if ok {
			*target = &OverloadError{o.What, o.RetryAfter, o}
		}
		return ok
	case **TickError:
		t, ok := errors.AsType[*backend.TickError](e.err)
		if ok {
			*target = &TickError{job.Verdict(t.Verdict.String()), t.Slot, t.Deadline, t.Next, t}
		}
		return ok
	case **DeadlockError:
		d, ok := errors.AsType[*backend.DeadlockError](e.err)
		if ok {
			*target = &DeadlockError{convertAll(d.Cycle, publicDependency), d}
		}
		return ok
	}
	return false
}
