package backend

import (
	"math"
	"strings"

	"github.com/lockd-io/lockd/fsm"
)

// PermitsMax is the greatest number of permits that the machine can store.
const PermitsMax = math.MaxUint32

// Exclusive is a name to be held exclusively, as by a Mutex. It is for Client.All.
func Exclusive(name string) fsm.LockSpec {
	return fsm.LockSpec{Name: name, Kind: fsm.KindLock, Mode: fsm.Exclusive}
}

// Shared is a name to be held together with other readers, as by RWMutex.RAcquire. It is
// for Client.All.
func Shared(name string) fsm.LockSpec {
	return fsm.LockSpec{Name: name, Kind: fsm.KindLock, Mode: fsm.Shared}
}

// Permits are n permits of a semaphore with this limit, as by Semaphore.Acquire. It is for
// Client.All.
func Permits(name string, n, limit int) fsm.LockSpec {
	return fsm.LockSpec{Name: name, Kind: fsm.KindSemaphore, Mode: fsm.Counted, Permits: permits(n), Limit: permits(limit)}
}

// permits converts n for the machine. A value out of range becomes 0, which is refused, or
// the greatest number.
func permits(n int) fsm.Permits { return fsm.Permits(max(0, min(int64(n), PermitsMax))) }

// OwnerPrefix starts the owners that the client generates.
const OwnerPrefix = "~"

// GivenOwner is the owner that a program gave; "" if it gave none and the client has
// generated one.
func GivenOwner(owner string) string {
	if strings.HasPrefix(owner, OwnerPrefix) {
		return ""
	}
	return owner
}

// KindName is a kind in documents. It is empty for a free name, and for an unknown kind of a
// newer version.
func KindName(k fsm.Kind) string {
	switch k {
	case fsm.KindLock:
		return "lock"
	case fsm.KindSemaphore:
		return "semaphore"
	}
	return ""
}

// ModeName is a mode in documents; "" for one of a newer version.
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
