package lockapi

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// A Mode is the way in which a lock is held.
type Mode string

// The modes of a lock.
const (
	ModeExclusive Mode = "exclusive"
	ModeShared    Mode = "shared"
	ModePermits   Mode = "permits" // of a semaphore
)

// A LockSpec names a lock and the mode in which to acquire it, for Client.All and Job.WithLocks.
type LockSpec struct {
	Name    string
	Mode    Mode
	Permits int // ModePermits only: how many to acquire
	Limit   int // ModePermits only: how many the semaphore has
}

// Exclusive specifies a lock as Mutex.Acquire takes it.
func Exclusive(name string) LockSpec { return LockSpec{Name: name, Mode: ModeExclusive} }

// Shared specifies a lock as RWMutex.RAcquire takes it.
func Shared(name string) LockSpec { return LockSpec{Name: name, Mode: ModeShared} }

// Permits specifies n permits of a semaphore with the given limit.
func Permits(name string, n, limit int) LockSpec { return LockSpec{name, ModePermits, n, limit} }

// checkPermits rejects the numbers that internal would clamp or drop.
func (s LockSpec) checkPermits() error {
	switch {
	case s.Mode == ModePermits:
		if err := session.CheckPermits(int64(s.Permits), int64(s.Limit)); err != nil {
			return fmt.Errorf("%w: semaphore %s", err, usertext.Quote(s.Name))
		}
	case s.Permits != 0 || s.Limit != 0:
		return fmt.Errorf("%w: lock %s has Permits or a Limit, which need ModePermits", ErrInvalid,
			usertext.Quote(s.Name))
	}
	return nil
}

func (s LockSpec) internal() api.LockSpec {
	switch s.Mode {
	case ModeExclusive:
		return backend.Exclusive(s.Name)
	case ModeShared:
		return backend.Shared(s.Name)
	case ModePermits:
		return backend.Permits(s.Name, s.Permits, s.Limit)
	}
	return api.LockSpec{Name: s.Name} // rejected by validation
}
