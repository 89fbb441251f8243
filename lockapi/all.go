package lockapi

import (
	"cmp"
	"context"
	"time"
)

// An All is a set of locks that are acquired atomically. Like a Mutex, it is a stateless handle
// that is safe for concurrent use.
//
// An All waits in the queues of all its locks and holds none until it can hold them all, so two
// acquires of the same locks cannot deadlock, whatever their order. While it waits, later acquires
// queue behind it even for locks that are free: limit that with WithWait.
//
// Acquiring locks one after another can deadlock. The acquire that would complete the cycle fails
// with ErrDeadlock if the service knows what its caller holds: see Within.
type All struct{ q request }

// All returns the set of the given locks, which must have 1 to 64 distinct names. They are
// validated, and the service contacted, only when the set is used.
func (c *Client) All(specs ...LockSpec) *All {
	return &All{request{engine: c.engine}.withSpecs(specs)}
}

// WithNeed returns a copy of a that needs only n of its locks, and at least 1: one of three
// printers, say. It waits in every queue and takes the first n locks that become available,
// preferring those listed first. Grant.Held reports which it got. A name that is held as another
// kind counts as taken, and causes ErrConflict only if too few others remain.
//
// While it waits for more than one lock, it blocks later acquires of free locks.
// Without capability.Set.Choice, acquires return ErrUnsupported.
func (a *All) WithNeed(n int) *All {
	with := *a
	with.q.Need = cmp.Or(n, -1) // 0 would mean all; -1 is rejected
	return &with
}

// Acquire acquires the locks: see Mutex.Acquire. It returns a single grant, with a token for each
// lock (Grant.TokenOf). An error that concerns one of the locks names it.
func (a *All) Acquire(ctx context.Context) (*Grant, error) { return a.q.acquire(ctx, true) }

// TryAcquire is like Acquire but does not queue: if the locks are not all available, the error is
// ErrNotAcquired and none is held.
func (a *All) TryAcquire(ctx context.Context) (*Grant, error) { return a.q.acquire(ctx, false) }

// AcquireAsync runs Acquire in the background: see Mutex.AcquireAsync.
func (a *All) AcquireAsync(ctx context.Context) *Pending { return a.q.acquireAsync(ctx) }

// Validate returns the ErrInvalid or ErrUnsupported with which Acquire would reject the request
// before sending it, or nil.
//
// Experimental: it can change or be removed in a minor release.
func (a *All) Validate() error { return a.q.wrapError(a.q.engine.Validate(&a.q.Request)) }

// WithWait returns a copy of a whose acquires give up after d: see Mutex.WithWait.
func (a *All) WithWait(d time.Duration) *All { return &All{a.q.withWait(d)} }

// WithReentrantOwner returns a copy of a that acquires for the given owner: see
// Mutex.WithReentrantOwner. It does not wait for locks that the owner already holds.
func (a *All) WithReentrantOwner(owner string) *All { return &All{a.q.withOwner(owner)} }

// WithNote returns a copy of a whose acquires say for whom they are, and why: see Mutex.WithNote.
func (a *All) WithNote(who, why string) *All { return &All{a.q.withNote(who, why)} }

// WithMaxHold returns a copy of a whose grants are lost after d: see Mutex.WithMaxHold.
func (a *All) WithMaxHold(d time.Duration) *All { return &All{a.q.withMaxHold(d)} }

// WithMinHold returns a copy of a whose grants last at least d: see Mutex.WithMinHold.
func (a *All) WithMinHold(d time.Duration) *All { return &All{a.q.withMinHold(d)} }

// WithMaxWaiters returns a copy of a that limits the queue to n: see Mutex.WithMaxWaiters.
func (a *All) WithMaxWaiters(n int) *All { return &All{a.q.withMaxWaiters(n)} }

// WithHoldKey returns a copy of a that acquires under manual holds: see Mutex.WithHoldKey. Only
// an exclusive lock gets past a hold of the same name.
func (a *All) WithHoldKey(key string) *All { return &All{a.q.withHoldKey(key)} }
