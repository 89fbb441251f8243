package backend

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm"
)

// A ConflictError says how a name is used now, which conflicts with an acquire. It is an
// ErrConflict: nothing was changed.
type ConflictError struct {
	Want  fsm.LockSpec // what was requested; zero if that is unknown
	Kind  fsm.Kind     // the kind of the name
	Mode  fsm.Mode     // how the owner holds it, if that is the conflict
	Limit fsm.Permits  // the semaphore's limit, if that is the conflict
}

// Error implements error.
func (e *ConflictError) Error() string {
	name := "the name"
	if e.Want.Name != "" {
		name = fmt.Sprintf("%q", e.Want.Name)
	}
	switch {
	case e.Limit != 0:
		return fmt.Sprintf("conflict: %s is a semaphore with a limit of %d, and was requested with %d: all must say the same limit; "+
			"it can only change while nobody holds permits or waits for them", name, e.Limit, e.Want.Limit)
	case e.Mode != 0:
		return fmt.Sprintf("conflict: the owner holds %s in %s mode, and requested it in %s mode: change the mode by Grant.Upgrade or Downgrade, which needs that it is held only once, or use another owner",
			name, ModeName(e.Mode), ModeName(e.Want.Mode))
	case e.Kind != 0:
		return fmt.Sprintf("conflict: %s is a %s now, and was requested as a %s: use another name, or wait until nobody holds it or waits for it",
			name, KindName(e.Kind), KindName(e.Want.Kind))
	}
	return ErrConflict.Error()
}

// Is makes a ConflictError an ErrConflict.
func (e *ConflictError) Is(target error) bool { return target == ErrConflict }

// Refusal is ErrorOf for the answer to an acquire of these wants. It also says which of
// them was refused, and has the details of a conflict.
func Refusal(wants []fsm.LockSpec, r fsm.Result) error {
	err := ErrorOf(r)
	place := max(int(r.Position), 1) // it may be 0 for a single want
	if err == nil || r.Position == 0 && len(wants) != 1 || place > len(wants) {
		return err
	}
	w := wants[place-1]
	switch r.Status {
	case fsm.StatusKindConflict:
		other := fsm.KindLock
		if w.Kind == fsm.KindLock {
			other = fsm.KindSemaphore
		}
		return &ConflictError{Want: w, Kind: other}
	case fsm.StatusModeConflict:
		other := fsm.Exclusive
		if w.Mode == fsm.Exclusive {
			other = fsm.Shared
		}
		return &ConflictError{Want: w, Kind: w.Kind, Mode: other}
	case fsm.StatusLimitConflict:
		return &ConflictError{Want: w, Kind: w.Kind, Limit: fsm.Permits(r.Value)}
	}
	if len(wants) > 1 {
		err = fmt.Errorf("%q: %w", w.Name, err)
	}
	return err
}
