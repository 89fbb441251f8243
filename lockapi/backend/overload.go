package backend

import (
	"errors"
	"fmt"
	"time"
)

// ErrOverloaded means a node rejected the command because a queue was full: see OverloadError. The
// error also matches ErrUnavailable. The state machine's own limits cause ErrLimit instead.
var ErrOverloaded = errors.New("overloaded: refused before anything was done")

// An OverloadError is a rejection by an overloaded node. The command will never take effect.
type OverloadError struct {
	// What names the full queue and its limit: "commands in flight: 8192".
	What string
	// RetryAfter is how long to wait before retrying, or 0 if unknown. Add jitter, so that clients
	// that were rejected together do not return together. A lockapi.Client does both.
	RetryAfter time.Duration
}

// overloadRetryAfter is roughly how long a full queue takes to drain.
const overloadRetryAfter = time.Second

// Overloaded returns the error for a full queue with the given limit.
func Overloaded(what string, limit int) *OverloadError {
	return &OverloadError{What: fmt.Sprintf("%s: %d", what, limit), RetryAfter: overloadRetryAfter}
}

// Error implements error.
func (e *OverloadError) Error() string {
	what, when := e.What, "later"
	if what == "" {
		what = "a queue is full"
	}
	if e.RetryAfter > 0 {
		when = "in " + e.RetryAfter.String()
	}
	return fmt.Sprintf("%v (%s); try again %s", ErrOverloaded, what, when)
}

// Is matches ErrOverloaded and ErrUnavailable.
func (e *OverloadError) Is(target error) bool {
	return target == ErrOverloaded || target == ErrUnavailable
}
