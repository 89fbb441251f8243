package backend

import (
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
