package lockapi

import "github.com/lockd-io/lockd/lockapi/backend"

// The errors of this package.
var (
	ErrUnknown     = backend.ErrUnknown
	ErrLost        = backend.ErrLost
	ErrNotAcquired = backend.ErrNotAcquired
	ErrDeadlock    = backend.ErrDeadlock
	ErrNotHeld     = backend.ErrNotHeld
	ErrSessionGone = backend.ErrSessionGone
	ErrFenced      = backend.ErrFenced
	ErrDenied      = backend.ErrDenied
	ErrForbidden   = backend.ErrForbidden
	ErrLimit       = backend.ErrLimit
	ErrInvalid     = backend.ErrInvalid
	ErrConflict    = backend.ErrConflict
	ErrUnsupported = backend.ErrUnsupported
	ErrUnavailable = backend.ErrUnavailable
	ErrTooLate     = backend.ErrTooLate
	ErrClosed      = backend.ErrClosed
	ErrOverloaded  = backend.ErrOverloaded
)

// The details of errors.
type (
	ConflictError = backend.ConflictError
	DeadlockError = backend.DeadlockError
	LimitError    = backend.LimitError
	OverloadError = backend.OverloadError
)
