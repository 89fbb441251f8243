package backend

import (
	"errors"
	"fmt"
	"time"
)

// ErrOverloaded: refused before anything was done, because a queue of a node is full.
// errors.As with *OverloadError says which, and when to retry. It is ErrUnavailable, too:
// the command has no effect, and may be sent again. (If a limit of the lock machine is
// reached, the error is ErrLimit.)
var ErrOverloaded = errors.New("overloaded: refused before anything was done")

// An OverloadError is a refusal by an overloaded node. The command has no effect, now or
// later.
type OverloadError struct {
	// What is full, with its limit: "commands under way: 8192".
	What string
	// RetryAfter is how long to wait before a retry; 0 is unknown. Add a random part, so
	// that clients which were refused together do not return together. A Client does both
	// by itself.
	RetryAfter time.Duration
}

// overloadRetryAfter is about the time in which a full queue is processed.
const overloadRetryAfter = time.Second

// Overloaded is the error of a backend or a server whose queue is full, with the queue's
// limit.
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

// Is makes an OverloadError an ErrOverloaded, and with that an ErrUnavailable.
func (e *OverloadError) Is(target error) bool {
	return target == ErrOverloaded || target == ErrUnavailable
}
