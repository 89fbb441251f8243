package lockapi

import (
	"context"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Holders lists who holds the lock, for people to read: with the label of each client, its owner
// and how long it has held the lock. It has at most 1,000 holders.
//
// The answer may be old when it arrives: never decide by it whether to work without the lock.
// Errors are those of Client.Inspect.
func (m *Mutex) Holders(ctx context.Context) ([]fsm.HolderView, error) { return m.q.holders(ctx) }

// IsLocked tells whether anybody holds the lock, this client included. The answer may be old
// when it arrives: see Holders. To get the lock if it is free, use TryAcquire.
func (m *Mutex) IsLocked(ctx context.Context) (bool, error) { return m.q.isHeld(ctx) }

// Holders lists the writer, or the readers, that hold the lock: see Mutex.Holders. The answer
// may be old when it arrives.
func (m *RWMutex) Holders(ctx context.Context) ([]fsm.HolderView, error) { return m.q.holders(ctx) }

// IsLocked tells whether anybody holds the lock, for reading or writing. The answer may be old
// when it arrives: see Mutex.IsLocked.
func (m *RWMutex) IsLocked(ctx context.Context) (bool, error) { return m.q.isHeld(ctx) }

// Holders lists who holds permits, and how many: see Mutex.Holders. The answer may be old when
// it arrives.
func (s *Semaphore) Holders(ctx context.Context) ([]fsm.HolderView, error) { return s.q.holders(ctx) }

// IsLocked tells whether all permits are held. The answer may be old when it arrives: see
// Mutex.IsLocked. Of more than 1,000 holders, it counts one permit for each that the service
// does not list.
func (s *Semaphore) IsLocked(ctx context.Context) (bool, error) {
	v, err := s.q.inspect(ctx)
	taken := int64(v.Holds) - int64(len(v.Holders))
	for i := range v.Holders {
		taken += int64(v.Holders[i].Permits)
	}
	return v.Limit > 0 && taken >= int64(v.Limit), err
}

func (q *request) holders(ctx context.Context) ([]fsm.HolderView, error) {
	v, err := q.inspect(ctx)
	return v.Holders, err
}

func (q *request) isHeld(ctx context.Context) (bool, error) {
	v, err := q.inspect(ctx)
	return len(v.Holders) > 0, err
}

// inspect reads the lock of a request for one name.
func (q *request) inspect(ctx context.Context) (fsm.LockView, error) {
	name := q.want.Name
	if err := checkName(name); err != nil { // a query without a name is for all
		return fsm.LockView{}, wrapError("inspect", name, err)
	}
	v, err := q.client.Inspect(ctx, backend.Query{Name: name})
	if err != nil || len(v.Locks) == 0 {
		return fsm.LockView{}, err
	}
	return v.Locks[0], nil
}
