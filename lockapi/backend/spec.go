package backend

import (
	"fmt"
	"math"
	"strings"

	"github.com/lockd-io/lockd/fsm"
)

// PermitsMax is the largest number of permits that the state machine can store.
const PermitsMax = math.MaxUint32

// Exclusive returns the specification of an exclusive lock.
func Exclusive(name string) fsm.LockSpec {
	return fsm.LockSpec{Name: name, Kind: fsm.KindLock, Mode: fsm.Exclusive}
}

// Shared returns the specification of a read lock.
func Shared(name string) fsm.LockSpec {
	return fsm.LockSpec{Name: name, Kind: fsm.KindLock, Mode: fsm.Shared}
}

// Prefix returns the specification of a prefix lock.
func Prefix(prefix string) fsm.LockSpec {
	return fsm.LockSpec{Name: prefix, Kind: fsm.KindPrefix, Mode: fsm.Exclusive}
}

// CheckPrefix returns an ErrInvalid that says why a name is not a valid prefix, or nil.
func CheckPrefix(name string) error {
	switch {
	case fsm.ValidPrefix(name):
		return nil
	case fsm.ValidPrefix(name + "/"):
		return fmt.Errorf("%w: a prefix must end with / or :, as in %q", ErrInvalid, name+"/")
	}
	return fmt.Errorf("%w: %q (%s)", ErrInvalid, name, fsm.LimitPrefix)
}

// Permits returns the specification of n permits of a semaphore with the given limit.
func Permits(name string, n, limit int) fsm.LockSpec {
	return fsm.LockSpec{Name: name, Kind: fsm.KindSemaphore, Mode: fsm.Counted, Permits: permits(n), Limit: permits(limit)}
}

// permits clamps n to the state machine's range. It rejects 0.
func permits(n int) fsm.Permits { return fsm.Permits(max(0, min(int64(n), PermitsMax))) }

// OwnerPrefix starts the owners that the client generates.
const OwnerPrefix = "~"

// GivenOwner returns owner if the application set it, and "" if the client generated it.
func GivenOwner(owner string) string {
	if strings.HasPrefix(owner, OwnerPrefix) {
		return ""
	}
	return owner
}

// KindName returns the name of a kind, or "" for a free name or an unknown kind.
func KindName(k fsm.Kind) string {
	switch k {
	case fsm.KindLock:
		return "lock"
	case fsm.KindSemaphore:
		return "semaphore"
	case fsm.KindPrefix:
		return "prefix"
	}
	return ""
}

// ModeName returns the name of a mode, or "" for an unknown mode.
func ModeName(m fsm.Mode) string {
	switch m {
	case fsm.Exclusive:
		return "exclusive"
	case fsm.Shared:
		return "shared"
	case fsm.Counted:
		return "permits"
	}
	return ""
}
