package lockapi

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
)

// Test for these errors with errors.Is.
var (
	// ErrNotAcquired means the service responded that another owner holds the lock or is ahead in
	// the queue. The queue is as it was before the call. A missing response is never reported this
	// way, so you can rely on the holder to do the work.
	ErrNotAcquired = backend.ErrNotAcquired

	// ErrLost means the grant ended before Release: its session or max hold expired, or an operator
	// released it. The next holder might have worked concurrently: check the token at the resource.
	ErrLost = backend.ErrLost

	// ErrUnavailable means the command had no effect, and it is unknown who holds the lock. No node
	// with a leader was reachable, earlier commands were still unanswered, a node was overloaded,
	// or the Redis server that guards the name did not respond.
	ErrUnavailable = backend.ErrUnavailable

	// ErrUnknown means the command might or might not have taken effect. The client retries until
	// the call's context ends.
	ErrUnknown = backend.ErrUnknown

	// ErrOverloaded means a node rejected the command because a queue was full. The error also
	// matches ErrUnavailable. See OverloadError.
	ErrOverloaded = backend.ErrOverloaded

	// ErrDeadlock means the acquire would wait forever, because others wait for what its owner
	// holds. Nothing changed. Release your locks and start over; better, acquire locks in the same
	// order everywhere. See DeadlockError.
	ErrDeadlock = backend.ErrDeadlock

	// ErrConflict means the name is in use as another kind of lock, with another semaphore limit,
	// or by the same owner in another mode. Nothing changed. See ConflictError.
	ErrConflict = backend.ErrConflict

	// ErrLimit means a limit or a quota would be exceeded. Nothing changed. See LimitError.
	ErrLimit = backend.ErrLimit

	// ErrNotHeld means the grant does not exist, or no longer does. Nothing changed.
	ErrNotHeld = backend.ErrNotHeld

	// ErrSessionGone means the session has ended, and its grants with it. The client opens a new
	// session for the next acquire.
	ErrSessionGone = backend.ErrSessionGone

	// ErrDenied means the session's secret is wrong.
	ErrDenied = backend.ErrDenied

	// ErrForbidden means the cluster's access policy denies the request or does not know the
	// client. Nothing changed. If the policy denies renewals until the session expires, the session
	// and its waiting acquires end with this error.
	ErrForbidden = backend.ErrForbidden

	// ErrTooLate means the service has discarded the events that Client.Watch needs.
	ErrTooLate = backend.ErrTooLate

	// ErrInvalid means the request is malformed. Nothing changed.
	ErrInvalid = backend.ErrInvalid

	// ErrUnsupported means the backend, or the cluster's feature level, lacks the feature.
	ErrUnsupported = backend.ErrUnsupported

	// ErrClosed means the client or its backend was closed.
	ErrClosed = backend.ErrClosed
)

// An OverloadError is the detail of ErrOverloaded: which queue is full, and when to retry.
type OverloadError struct {
	What string // names the full queue and its limit
	// RetryAfter is how long the node asked to wait, or 0 if unknown. The client has done that for
	// as long as the call's context allowed.
	RetryAfter time.Duration
	detail
}

// A ConflictError is the detail of ErrConflict. Extract it with errors.As.
type ConflictError struct {
	Spec      LockSpec // what was requested; zero if unknown
	Semaphore bool     // whether the name is currently a semaphore
	Mode      Mode     // the mode in which the owner holds the name, if that is the conflict
	Limit     int      // the semaphore's current limit, if that is the conflict
	detail
}

// A LimitError is the detail of ErrLimit. Extract it with errors.As.
type LimitError struct {
	Limit    string // describes the limit
	Value    uint64 // the total that the request would have reached
	Identity string // whose quota is exhausted; empty if the limit is not per client
	Allowed  uint64 // the identity's current quota
	detail
}

// A DeadlockError is the detail of ErrDeadlock. Extract it with errors.As.
type DeadlockError struct {
	// Cycle starts with the rejected acquire and ends with a lock that its owner holds. It is empty
	// if the service did not report it.
	Cycle []Dependency
	detail
}

// A Dependency is an edge in the wait-for graph: Waiter waits for a lock because of Blocker.
type Dependency struct {
	Name            string // empty if the client has no right to read the lock
	Waiter, Blocker Party
	Queued          bool // Blocker is ahead in the queue rather than a holder
}

// detail gives an error the message and the kind of the backend's error that it describes.
type detail struct{ err error }

func (d detail) Error() string { return fmt.Sprint(d.err) }
func (d detail) Unwrap() error { return d.err }

// An opError is the error of every call in this package: the operation and its cause.
type opError struct {
	op  string
	err error
}

// wrapError adds the operation and the lock's name, if any, to a non-nil err.
func wrapError(op, name string, err error) error {
	if err == nil {
		return nil
	}
	if name != "" {
		op += " " + strconv.Quote(name)
	}
	return opError{op, err}
}

// wrapError is the function wrapError for a call that waits for the service. If the call's context
// has ended, it adds why the service does not respond.
func (c *Client) wrapError(op, name string, err error) error {
	return wrapError(op, name, c.engine.Explain(err))
}

// wrapError is Client.wrapError for a call on the grant.
func (g *Grant) wrapError(op string, err error) error {
	return wrapError(op, g.Name, g.state.Explain(err))
}

func (e opError) Error() string { return "lockapi: " + e.op + ": " + e.err.Error() }
func (e opError) Unwrap() error { return e.err }

// As translates the backend's error details into this package's types.
func (e opError) As(target any) bool {
	switch target := target.(type) {
	case **ConflictError:
		c, ok := errors.AsType[*backend.ConflictError](e.err)
		if ok {
			semaphore := c.Kind == api.KindSemaphore
			*target = &ConflictError{publicSpec(c.Spec), semaphore, publicMode(c.Mode), int(c.Limit), detail{c}}
		}
		return ok
	case **LimitError:
		l, ok := errors.AsType[*backend.LimitError](e.err)
		if ok {
			*target = &LimitError{l.Limit.String(), l.Value, l.Identity, l.Allowed, detail{l}}
		}
		return ok
	case **OverloadError:
		o, ok := errors.AsType[*backend.OverloadError](e.err)
		if ok {
			*target = &OverloadError{o.What, o.RetryAfter, detail{o}}
		}
		return ok
	case **TickError:
		t, ok := errors.AsType[*backend.TickError](e.err)
		if ok {
			*target = &TickError{job.Verdict(t.Verdict.String()), t.Slot, t.Deadline, t.Next, detail{t}}
		}
		return ok
	case **DeadlockError:
		d, ok := errors.AsType[*backend.DeadlockError](e.err)
		if ok {
			*target = &DeadlockError{convertAll(d.Cycle, publicDependency), detail{d}}
		}
		return ok
	}
	return false
}
