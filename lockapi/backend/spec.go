package backend

import (
	"fmt"
	"math"

	"github.com/lockd-io/lockd/fsm/api"
)

// PermitsMax is the largest number of permits that the state machine can store.
const PermitsMax = math.MaxUint32

// Exclusive returns the specification of an exclusive lock.
func Exclusive(name string) api.LockSpec {
	return api.LockSpec{Name: name, Kind: api.KindLock, Mode: api.Exclusive}
}

// Shared returns the specification of a read lock.
func Shared(name string) api.LockSpec {
	return api.LockSpec{Name: name, Kind: api.KindLock, Mode: api.Shared}
}

// Prefix returns the specification of a prefix lock.
func Prefix(prefix string) api.LockSpec {
	return api.LockSpec{Name: prefix, Kind: api.KindPrefix, Mode: api.Exclusive}
}

// CheckPrefix returns an ErrInvalid that says why a name is not a valid prefix, or nil.
func CheckPrefix(name string) error {
	switch {
	case api.ValidPrefix(name):
		return nil
	case api.ValidPrefix(name + "/"):
		return fmt.Errorf("%w: a prefix must end with / or :, as in %q", ErrInvalid, name+"/")
	}
	return fmt.Errorf("%w: %q (%s)", ErrInvalid, name, api.LimitPrefix)
}

// Permits returns the specification of n permits of a semaphore with the given limit.
func Permits(name string, n, limit int) api.LockSpec {
	return api.LockSpec{Name: name, Kind: api.KindSemaphore, Mode: api.Counted, Permits: permits(n), Limit: permits(limit)}
}

// permits clamps n to the state machine's range. It rejects 0.
func permits(n int) api.Permits { return api.Permits(max(0, min(int64(n), PermitsMax))) }

// KindName returns the name of a kind, or "" for a free name or an unknown kind.
func KindName(k api.Kind) string {
	switch k {
	case api.KindLock:
		return "lock"
	case api.KindSemaphore:
		return "semaphore"
	case api.KindPrefix:
		return "prefix"
	}
	return ""
}

// ModeName returns the name of a mode, or "" for an unknown mode.
func ModeName(m api.Mode) string {
	switch m {
	case api.Exclusive:
		return "exclusive"
	case api.Shared:
		return "shared"
	case api.Counted:
		return "permits"
	}
	return ""
}
