package lockapi

import (
	"errors"

	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// Test for these errors with errors.Is.
var (
	// ErrNotAcquired means the service responded that another owner holds the lock or is ahead in
	// the queue. The queue is as it was before the call. A missing response is never reported this
	// way.
	ErrNotAcquired = backend.ErrNotAcquired

	// ErrLost means the grant is not certainly held: its local lease has run out, its session or
	// max hold has expired, or an operator has released it. The next holder might have worked
	// concurrently: check the token at the resource. After an outage, see Grant.
	ErrLost = backend.ErrLost

	// ErrUnavailable means the command had no effect, and it is unknown who holds the lock. No node
	// with a leader was reachable, earlier commands were still unanswered, or a node was
	// overloaded.
	ErrUnavailable = backend.ErrUnavailable

	// ErrUnknown means the command might or might not have taken effect. The client retries until
	// the call's context ends.
	ErrUnknown = backend.ErrUnknown

	// ErrOverloaded means a node rejected the command because a queue was full. The error also
	// matches ErrUnavailable. See OverloadError.
	ErrOverloaded = backend.ErrOverloaded

	// ErrDeadlock means the acquire would wait forever, because others wait for what its owner
	// holds. Nothing changed. Release your locks and start over; better, acquire locks in the same
	// order everywhere. See DeadlockError and, for a goroutine that outlives its parent's lock,
	// Within.
	ErrDeadlock = backend.ErrDeadlock

	// ErrConflict means the name is in use as another kind of lock, with another semaphore limit,
	// or by the same owner in another mode. Nothing changed. See ConflictError.
	ErrConflict = backend.ErrConflict

	// ErrLimit means a limit or a quota would be exceeded. Nothing changed. See LimitError.
	ErrLimit = backend.ErrLimit

	// ErrNotHeld means the grant does not exist, or no longer does. Nothing changed.
	ErrNotHeld = backend.ErrNotHeld

	// ErrHoldEnded means that the ticket of Client.Resume is no longer valid: its lock was freed,
	// discarded, revoked or handed on, or its max hold has expired. A retry is futile. It does not
	// prove that the work was done: check that, and acquire the lock anew if it was not.
	ErrHoldEnded = backend.ErrHoldEnded

	// ErrSessionGone means the session has ended, and its grants with it. The client opens a new
	// session for the next acquire.
	ErrSessionGone = backend.ErrSessionGone

	// ErrNotRun means a scheduled job's slot has not succeeded, and this tick cannot run it. Do not
	// assume that another process will. See TickError.
	ErrNotRun = backend.ErrNotRun

	// ErrNoJob means the service has no job of that name. Nothing changed.
	ErrNoJob = errors.New("no such job")

	// ErrForbidden means the cluster's access policy denies the request or does not know the
	// client. Nothing changed. If the policy denies renewals until the session expires, the session
	// and its waiting acquires end with this error.
	ErrForbidden = backend.ErrForbidden

	// ErrCompacted means the service has discarded the events that Client.Watch needs.
	ErrCompacted = backend.ErrCompacted

	// ErrInvalid means the request is malformed. Nothing changed.
	ErrInvalid = backend.ErrInvalid

	// ErrUnsupported means the backend, or the cluster's feature level, lacks the feature.
	ErrUnsupported = backend.ErrUnsupported

	// ErrStillRunning means Close has not released any lock yet, because a function still runs
	// under one. See Client.Close.
	ErrStillRunning = session.ErrStillRunning

	// ErrClosed means the client or its backend was closed.
	ErrClosed = backend.ErrClosed
)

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
		op += " " + usertext.Quote(name)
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

func (e opError) Error() string { return usertext.Message("lockapi: " + e.op + ": " + e.err.Error()) }
func (e opError) Unwrap() error { return e.err }
