package backend

import (
	"slices"

	"github.com/lockd-io/lockd/fsm"
)

// A DeadlockError is the ErrDeadlock of an acquire that would have completed a cycle of waits.
type DeadlockError struct {
	// Cycle starts with the rejected acquire and ends with a lock that its owner holds or is nested
	// in. It is empty if the service did not report it. Names that the client has no right to read
	// are empty.
	Cycle []fsm.Link
}

// Error lists the cycle, one link per line.
func (e *DeadlockError) Error() string {
	text := ErrDeadlock.Error()
	for _, l := range e.Cycle {
		text += "\n  " + l.String()
	}
	return text
}

// GivenOwners returns a copy of links without generated owners.
func GivenOwners(links []fsm.Link) []fsm.Link {
	all := slices.Clone(links)
	for i := range all {
		all[i].Waiter.Owner, all[i].Blocker.Owner = GivenOwner(all[i].Waiter.Owner), GivenOwner(all[i].Blocker.Owner)
	}
	return all
}

// Is matches ErrDeadlock.
func (e *DeadlockError) Is(target error) bool { return target == ErrDeadlock }
