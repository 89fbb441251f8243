package manager

import (
	"fmt"
	"strings"

	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi"
)

// ErrSameService means that two of the manager's services are the same service, so AcquireAll could
// deadlock with itself. Nothing is held. Register their locks with the same Service. It matches
// lockapi.ErrInvalid.
var ErrSameService = fmt.Errorf("%w: two services of the manager are the same: register their locks with one Service",
	lockapi.ErrInvalid)

// A NamesError lists the names that an acquire cannot use. Nothing was sent. It matches
// lockapi.ErrInvalid.
type NamesError struct {
	Unknown  []string // not registered
	Repeated []string // given more than once
	// Same lists names that share a lock on the same service. Acquire only one of them, because
	// they would block each other.
	Same []string
}

// Error implements error.
func (e *NamesError) Error() string {
	var wrong []string
	for _, kind := range [...]struct {
		names []string
		why   string
	}{
		{e.Unknown, "not registered"},
		{e.Repeated, "given more than once"},
		{e.Same, "the same lock: acquire only one of them"},
	} {
		if len(kind.names) > 0 {
			wrong = append(wrong, quoted(kind.names)+": "+kind.why)
		}
	}
	return strings.Join(wrong, "; ")
}

// Is reports whether target is lockapi.ErrInvalid.
func (e *NamesError) Is(target error) bool { return target == lockapi.ErrInvalid }

func (e *NamesError) empty() bool { return len(e.Unknown)+len(e.Repeated)+len(e.Same) == 0 }

// An AcquireError reports which locks could not be acquired, and why. Nothing is held, unless it
// matches lockapi.ErrUnknown: a hold may then remain until the client releases it in the background
// or its session ends.
type AcquireError struct {
	// Names lists the locks that were not acquired or, if Err matches lockapi.ErrLost, that were
	// lost while others were being acquired. If a service refused a group of locks, Names lists the
	// whole group and Err identifies the cause.
	Names []string
	Err   error
	// Unconfirmed lists the locks that had been acquired and whose release was not confirmed before
	// ctx was done.
	Unconfirmed []string
}

// Error implements error.
func (e *AcquireError) Error() string {
	text := fmt.Sprintf("manager: acquire %s: %v", quoted(e.Names), e.Err)
	if len(e.Unconfirmed) > 0 {
		text += fmt.Sprintf("; the release of %s is not confirmed: %v", quoted(e.Unconfirmed), lockapi.ErrUnknown)
	}
	return text
}

// Unwrap returns Err, and lockapi.ErrUnknown if a release is not confirmed.
func (e *AcquireError) Unwrap() []error {
	if len(e.Unconfirmed) > 0 {
		return []error{e.Err, lockapi.ErrUnknown}
	}
	return []error{e.Err}
}

func quoted(names []string) string {
	all := make([]string, len(names))
	for i, name := range names {
		all[i] = usertext.Quote(name)
	}
	return strings.Join(all, ", ")
}
