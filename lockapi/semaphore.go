package lockapi

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// A Semaphore is a lock with a limited number of permits. Like a Mutex, it is a stateless handle
// that is safe for concurrent use.
//
// Permits are granted in FIFO order, so small requests overtake a large one only to avoid a
// deadlock. Each acquire gets its own permits and token: a Semaphore is not reentrant.
//
// Every acquire states the limit. Up to eight different limits can be in use at once, for example
// during a rolling upgrade, and the lowest limit among the holders applies. A waiter whose limit is
// at most half of that lets later requests go first for ten minutes, because serving it idles most
// permits. Without capability.Set.Resizing, a different limit fails with ErrConflict while the
// semaphore is in use.
type Semaphore struct {
	q     request
	limit int
}

// Semaphore returns the semaphore with the given name and limit: see Client.Mutex.
func (c *Client) Semaphore(name string, limit int) *Semaphore {
	return &Semaphore{c.request(Permits(name, 0, limit)), limit}
}

// Acquire acquires n permits, from 1 to the limit: see Mutex.Acquire.
func (s *Semaphore) Acquire(ctx context.Context, n int) (*Grant, error) {
	return s.acquire(ctx, n, true)
}

// TryAcquire is like Acquire but does not queue: if fewer than n permits are free, or another
// acquire is waiting, the error is ErrNotAcquired.
func (s *Semaphore) TryAcquire(ctx context.Context, n int) (*Grant, error) {
	return s.acquire(ctx, n, false)
}

// AcquireAsync runs Acquire in the background: see Mutex.AcquireAsync.
func (s *Semaphore) AcquireAsync(ctx context.Context, n int) *Pending {
	q, err := s.request(n)
	if err != nil {
		return newPending(q).fail(err)
	}
	return q.acquireAsync(ctx)
}

func (s *Semaphore) acquire(ctx context.Context, n int, wait bool) (*Grant, error) {
	q, err := s.request(n)
	if err != nil {
		return nil, q.wrapError(err)
	}
	return q.acquire(ctx, wait)
}

func (s *Semaphore) request(n int) (*request, error) {
	q := s.q
	q.Spec = backend.Permits(q.Spec.Name, n, s.limit)
	return &q, session.CheckPermits(int64(n), int64(s.limit))
}

// WithWait returns a copy of s whose acquires give up after d: see Mutex.WithWait.
func (s *Semaphore) WithWait(d time.Duration) *Semaphore {
	return &Semaphore{s.q.withWait(d), s.limit}
}

// WithNote returns a copy of s whose acquires say for whom they are, and why: see Mutex.WithNote.
func (s *Semaphore) WithNote(who, why string) *Semaphore {
	return &Semaphore{s.q.withNote(who, why), s.limit}
}

// WithMaxHold returns a copy of s whose grants are lost after d: see Mutex.WithMaxHold.
func (s *Semaphore) WithMaxHold(d time.Duration) *Semaphore {
	return &Semaphore{s.q.withMaxHold(d), s.limit}
}

// WithMinHold returns a copy of s whose grants last at least d: see Mutex.WithMinHold.
func (s *Semaphore) WithMinHold(d time.Duration) *Semaphore {
	return &Semaphore{s.q.withMinHold(d), s.limit}
}

// WithMaxWaiters returns a copy of s that limits the queue to n: see Mutex.WithMaxWaiters.
func (s *Semaphore) WithMaxWaiters(n int) *Semaphore {
	return &Semaphore{s.q.withMaxWaiters(n), s.limit}
}

// Holders lists who holds permits, and how many: see Mutex.Holders.
func (s *Semaphore) Holders(ctx context.Context) ([]Holder, error) { return s.q.holders(ctx) }

// IsLocked reports whether a request for one permit would have to wait: see Mutex.IsLocked.
func (s *Semaphore) IsLocked(ctx context.Context) (bool, error) { return s.q.isTaken(ctx) }
