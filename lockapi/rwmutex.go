package lockapi

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// An RWMutex is a lock that any number of readers, or one writer, can hold. Like a Mutex, it is a
// stateless handle that is safe for concurrent use.
//
// A reader that arrives while a writer waits queues behind it, so readers cannot starve writers.
// Adjacent readers in the queue are granted together. As with sync.RWMutex, a reader must not take
// the read lock again unless it has a reentrant owner: a writer queued in between would deadlock
// it.
type RWMutex struct{ q request }

// RWMutex returns the read-write lock with the given name: see Client.Mutex.
func (c *Client) RWMutex(name string) *RWMutex { return &RWMutex{c.request(Exclusive(name))} }

// Acquire acquires the lock for writing: see Mutex.Acquire.
func (m *RWMutex) Acquire(ctx context.Context) (*Grant, error) { return m.q.acquire(ctx, true) }

// TryAcquire is like Acquire but does not queue: see Mutex.TryAcquire.
func (m *RWMutex) TryAcquire(ctx context.Context) (*Grant, error) { return m.q.acquire(ctx, false) }

// AcquireAsync runs Acquire in the background: see Mutex.AcquireAsync.
func (m *RWMutex) AcquireAsync(ctx context.Context) *Pending { return m.q.acquireAsync(ctx) }

// RAcquire acquires the lock for reading: see Mutex.Acquire. Each reader gets its own token.
func (m *RWMutex) RAcquire(ctx context.Context) (*Grant, error) { return m.shared().acquire(ctx, true) }

// TryRAcquire is like RAcquire but does not queue: if a writer holds the lock or waits for it, the
// error is ErrNotAcquired.
func (m *RWMutex) TryRAcquire(ctx context.Context) (*Grant, error) {
	return m.shared().acquire(ctx, false)
}

// RAcquireAsync runs RAcquire in the background: see Mutex.AcquireAsync.
func (m *RWMutex) RAcquireAsync(ctx context.Context) *Pending { return m.shared().acquireAsync(ctx) }

func (m *RWMutex) shared() *request {
	q := m.q
	q.Spec.Mode = api.Shared
	return &q
}

// WithWait returns a copy of m whose acquires, in either mode, give up after d: see Mutex.WithWait.
func (m *RWMutex) WithWait(d time.Duration) *RWMutex { return &RWMutex{m.q.withWait(d)} }

// WithReentrantOwner returns a copy of m that acquires for the given owner: see
// Mutex.WithReentrantOwner. An owner that reads can take the read lock again, ahead of waiting
// writers. Acquiring in the other mode fails with ErrConflict, even for a writer, because an owner
// has one hold in one mode. A writer can read under a further Acquire. To change the mode, use
// Grant.Upgrade or Grant.Downgrade.
func (m *RWMutex) WithReentrantOwner(owner string) *RWMutex { return &RWMutex{m.q.withOwner(owner)} }

// WithNote returns a copy of m whose acquires say for whom they are, and why: see Mutex.WithNote.
func (m *RWMutex) WithNote(who, why string) *RWMutex { return &RWMutex{m.q.withNote(who, why)} }

// WithMaxHold returns a copy of m whose grants are lost after d: see Mutex.WithMaxHold.
func (m *RWMutex) WithMaxHold(d time.Duration) *RWMutex { return &RWMutex{m.q.withMaxHold(d)} }

// WithMinHold returns a copy of m whose grants last at least d: see Mutex.WithMinHold.
func (m *RWMutex) WithMinHold(d time.Duration) *RWMutex { return &RWMutex{m.q.withMinHold(d)} }

// WithMaxWaiters returns a copy of m that limits the queue to n: see Mutex.WithMaxWaiters.
func (m *RWMutex) WithMaxWaiters(n int) *RWMutex { return &RWMutex{m.q.withMaxWaiters(n)} }

// Holders lists the writer or the readers that hold the lock: see Mutex.Holders.
func (m *RWMutex) Holders(ctx context.Context) ([]Holder, error) { return m.q.holders(ctx) }

// IsLocked reports whether the lock is held in either mode: see Mutex.IsLocked.
func (m *RWMutex) IsLocked(ctx context.Context) (bool, error) { return m.q.isTaken(ctx) }
