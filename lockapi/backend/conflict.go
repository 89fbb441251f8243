package backend

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
)

// A ConflictError describes how a name's current use conflicts with an acquire. It matches
// ErrConflict.
type ConflictError struct {
	Spec  api.LockSpec // what was requested; zero if unknown
	Kind  api.Kind     // the name's current kind; 0 if unknown
	Mode  api.Mode     // how the owner holds it, if that is the conflict
	Limit api.Permits  // the semaphore's limit, if that is the conflict
}

// Error implements error.
func (e *ConflictError) Error() string {
	name := "the name"
	if e.Spec.Name != "" {
		name = fmt.Sprintf("%q", e.Spec.Name)
	}
	switch {
	case e.Limit != 0:
		return fmt.Sprintf("conflict: %s is a semaphore with a limit of %d, and was requested with %d: all clients must "+
			"state the same limit; "+
			"it can change only while the semaphore is idle", name, e.Limit, e.Spec.Limit)
	case e.Mode != 0:
		return fmt.Sprintf("conflict: the owner holds %s in %s mode, and requested it in %s mode: use Grant.Upgrade or "+
			"Downgrade, which require a single grant, or use another owner",
			name, ModeName(e.Mode), ModeName(e.Spec.Mode))
	case e.Kind != 0:
		return fmt.Sprintf("conflict: %s is currently a %s, and was requested as a %s: use another name, or "+
			"wait until it is idle",
			name, KindName(e.Kind), KindName(e.Spec.Kind))
	}
	return ErrConflict.Error()
}

// Is matches ErrConflict.
func (e *ConflictError) Is(target error) bool { return target == ErrConflict }

// Refusal is ErrorOf for the result of an acquire of specs. It also names the rejected lock and
// adds the details of a conflict.
func Refusal(specs []api.LockSpec, r api.Result) error {
	err := ErrorOf(r)
	blamed, known := r.Blamed()
	if !known && len(specs) == 1 {
		blamed, known = 0, true
	}
	if err == nil || !known || blamed >= len(specs) {
		return err
	}
	w := specs[blamed]
	switch r.Status {
	case api.StatusKindConflict:
		other := api.KindLock
		if w.Kind == api.KindLock {
			other = api.KindSemaphore
		}
		return &ConflictError{Spec: w, Kind: other}
	case api.StatusModeConflict:
		other := api.Exclusive
		if w.Mode == api.Exclusive {
			other = api.Shared
		}
		return &ConflictError{Spec: w, Kind: w.Kind, Mode: other}
	case api.StatusLimitConflict:
		return &ConflictError{Spec: w, Kind: w.Kind, Limit: r.SemaphoreLimit()}
	default: // not a conflict
	}
	if len(specs) > 1 {
		err = fmt.Errorf("%q: %w", w.Name, err)
	}
	return err
}
