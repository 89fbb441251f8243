package lockapi

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/fsm"
)

// An All is several names that are held together, or not at all. It has no state, so it
// costs nothing to make and to copy; any number of goroutines may use it.
//
// It waits in the queues of all its names at once, and holds none until it can hold all.
// So two acquires of the same names cannot deadlock, whatever their order. While it waits,
// later acquires of any of its names wait behind it, even if that name is free: limit the
// time that it waits.
//
// Separate acquires can be a deadlock: one that holds a grant and waits for a second, and another that does the
// reverse. The one that closes the circle gets ErrDeadlock if it says what it holds: see Within.
type All struct{ q request }

// All returns the All of these wants: see Exclusive, Shared and Permits. There must be 1 to
// 64 different names. Nothing is sent, and nothing is checked, before the first acquire.
func (c *Client) All(wants ...fsm.LockSpec) *All {
	// wants must not be nil, not even without names: nil is a request for one name.
	return &All{request{client: c, wants: append(make([]fsm.LockSpec, 0, len(wants)), wants...)}}
}

// WithOwner returns a copy of a that acquires for the given owner: see Mutex.WithOwner. It
// does not wait for names that the owner already holds.
func (a *All) WithOwner(owner string) *All {
	c := *a
	c.q.owner = owner
	return &c
}

// WithMaxHold returns a copy of a whose grants end after d, with all names: see
// Mutex.WithMaxHold.
func (a *All) WithMaxHold(d time.Duration) *All {
	c := *a
	c.q.maxHold = d
	return &c
}

// WithMaxWaiters returns a copy of a whose acquires do not wait behind more than n - 1 others: see Mutex.WithMaxWaiters.
func (a *All) WithMaxWaiters(n int) *All {
	c := *a
	c.q.waiters = n
	return &c
}

// WithMinHold returns a copy of a whose grants are kept for d at least: see Mutex.WithMinHold.
func (a *All) WithMinHold(d time.Duration) *All {
	c := *a
	c.q.minHold = d
	return &c
}

// Acquire acquires all the names. There is one grant with a token for each name
// (Grant.TokenOf), and one Release for all. Otherwise it is as Mutex.Acquire, with the same
// errors; those about one of the names say which.
func (a *All) Acquire(ctx context.Context) (*Grant, error) { return a.q.acquire(ctx, true) }

// AcquireAsync is Acquire in the background: see Mutex.AcquireAsync.
func (a *All) AcquireAsync(ctx context.Context) *Pending { return a.q.acquireAsync(ctx) }

// TryAcquire is Acquire without waiting in the queue: if one of the names cannot be held,
// the error is ErrNotAcquired, and none is held.
func (a *All) TryAcquire(ctx context.Context) (*Grant, error) { return a.q.acquire(ctx, false) }
