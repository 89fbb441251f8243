package lockapi

import (
	"context"
	"time"
)

// A Semaphore is a name with a number of permits, its limit, that can be held at a time. It
// has no state, so it costs nothing to make and to copy; any number of goroutines may use
// it.
//
// Every acquire says how many permits there are. If not all say the same, as while a new version
// of a program takes the place of an old one, both go on, and nobody finds that more permits are
// held than he has said: the smallest limit counts while its user holds some. There can be
// eight limits at a time. Without Capabilities.Resizing, all must give the same limit while
// anybody holds permits or waits for them, or the error is a *ConflictError with the current one.
//
// Permits are granted first come, first served: an acquire of many permits is not overtaken
// by those of few. Every acquire gets its own permits and its own token, and Grant.Release
// returns the permits. Acquires are not re-entrant, not even with an owner.
type Semaphore struct {
	q     request
	limit int
}

// Semaphore returns the semaphore called name, with limit permits in total. Nothing is
// sent, and nothing is checked, before the first acquire.
func (c *Client) Semaphore(name string, limit int) *Semaphore {
	return &Semaphore{request{client: c, want: Permits(name, 0, limit)}, limit}
}

// WithOwner returns a copy of s that acquires for the given owner, which lists show: at
// most 128 bytes of UTF-8, not starting with "~". "" is no explicit owner.
func (s *Semaphore) WithOwner(owner string) *Semaphore {
	c := *s
	c.q.owner = owner
	return &c
}

// WithMaxHold returns a copy of s whose grants end after d: see Mutex.WithMaxHold.
func (s *Semaphore) WithMaxHold(d time.Duration) *Semaphore {
	c := *s
	c.q.maxHold = d
	return &c
}

// WithMaxWaiters returns a copy of s whose acquires do not wait behind more than n - 1 others: see Mutex.WithMaxWaiters.
func (s *Semaphore) WithMaxWaiters(n int) *Semaphore {
	c := *s
	c.q.waiters = n
	return &c
}

// WithMinHold returns a copy of s whose grants are kept for d at least: see Mutex.WithMinHold.
func (s *Semaphore) WithMinHold(d time.Duration) *Semaphore {
	c := *s
	c.q.minHold = d
	return &c
}

// Acquire acquires n permits, 1 to the limit. Otherwise it is as Mutex.Acquire, with the
// same errors.
func (s *Semaphore) Acquire(ctx context.Context, n int) (*Grant, error) {
	return s.acquire(ctx, n, true)
}

// AcquireAsync is Acquire in the background: see Mutex.AcquireAsync.
func (s *Semaphore) AcquireAsync(ctx context.Context, n int) *Pending {
	q, err := s.request(n)
	if err != nil {
		return newPending(&s.q).refuse(err)
	}
	return q.acquireAsync(ctx)
}

// TryAcquire is Acquire without waiting in the queue: if n permits are not free, or
// somebody waits, the error is ErrNotAcquired.
func (s *Semaphore) TryAcquire(ctx context.Context, n int) (*Grant, error) {
	return s.acquire(ctx, n, false)
}

func (s *Semaphore) acquire(ctx context.Context, n int, wait bool) (*Grant, error) {
	q, err := s.request(n)
	if err != nil {
		return nil, s.q.wrapError(err)
	}
	return q.acquire(ctx, wait)
}

// request is one for n permits.
func (s *Semaphore) request(n int) (*request, error) {
	q := s.q
	q.want = Permits(q.want.Name, n, s.limit)
	return &q, checkPermits(int64(n), int64(s.limit))
}
