package backend

import (
	"slices"

	"github.com/lockd-io/lockd/fsm"
)

// A DeadlockError is the ErrDeadlock of an acquire that would have closed a circle of waits.
type DeadlockError struct {
	// Circle begins with the refused acquire, and ends with what its own owner holds, or has within. It is empty if the service has not told it. Names that the
	// client may not read are "".
	Circle []fsm.Link
}

// Error names the circle, a line for each link.
func (e *DeadlockError) Error() string {
	text := ErrDeadlock.Error()
	for _, l := range e.Circle {
		text += "\n  " + l.String()
	}
	return text
}

// GivenOwners returns links with the owners that programs gave, and no others.
func GivenOwners(links []fsm.Link) []fsm.Link {
	all := slices.Clone(links)
	for i := range all {
		all[i].Waiter.Owner, all[i].Blocker.Owner = GivenOwner(all[i].Waiter.Owner), GivenOwner(all[i].Blocker.Owner)
	}
	return all
}

// Is makes a DeadlockError an ErrDeadlock.
func (e *DeadlockError) Is(target error) bool { return target == ErrDeadlock }
