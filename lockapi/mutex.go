package lockapi

import (
	"context"
	"time"
)

// A Mutex is a lock that one owner holds at a time. It is a stateless handle: cheap to create and
// to copy, and safe for concurrent use.
//
// Every acquire is a separate owner, so goroutines that share a Mutex exclude each other. As with
// sync.Mutex, acquiring it again while holding it deadlocks; WithReentrantOwner makes it reentrant.
// A Mutex, an RWMutex and `lockd run` exclude each other if they use the same name.
type Mutex struct{ q request }

// Mutex returns the exclusive lock with the given name: 1 to 512 bytes of UTF-8, without NUL. It is
// validated, and the service contacted, only when the lock is used.
func (c *Client) Mutex(name string) *Mutex { return &Mutex{c.request(Exclusive(name))} }

// Acquire waits in the lock's FIFO queue until the lock is granted or ctx ends. On success the
// grant is valid. If the session ends while Acquire waits, it queues again in the next session.
//
// On error the lock is not held. When ctx ends, Acquire returns ctx's error within 100 ms. The
// error may also match one of these:
//
//   - ErrNotAcquired: the acquire was queued, and another owner holds the lock.
//   - ErrUnavailable: the acquire was not sent. If a node was overloaded, the error also matches
//     ErrOverloaded.
//   - ErrUnknown: the service has not yet confirmed that the acquire is withdrawn. The client keeps
//     trying in the background; if it dies, the acquire ends with the session.
//
// If it matches none, ctx ended before any response, and it is unknown who holds the lock. The
// queue is as it was before the call, except after ErrUnknown, and after ErrClosed from a closed
// backend, in which case the acquire ends when the session expires.
//
// Other errors are ErrDeadlock, ErrInvalid, ErrLimit, ErrConflict, ErrUnsupported, ErrForbidden,
// ErrClosed, and ErrLost if the max hold expired before the grant could be used, or if an enclosing
// lock is lost before or during the wait (see Within). That error never matches ctx's.
func (m *Mutex) Acquire(ctx context.Context) (*Grant, error) { return m.q.acquire(ctx, true) }

// TryAcquire is like Acquire but does not queue: if another owner holds the lock or waits for it,
// the error is ErrNotAcquired. It still waits for the service's response until ctx ends, or until
// all nodes of a cluster have refused connections for 3 s. Without a response the error is never
// ErrNotAcquired, because the lock might be free.
//
// If ctx is nested in a grant of the same lock (see Within), the holder is not another client, and
// the error is ErrDeadlock, as for Acquire. With redis:// and etcd://, that grant must be this
// Client's.
func (m *Mutex) TryAcquire(ctx context.Context) (*Grant, error) { return m.q.acquire(ctx, false) }

// AcquireAsync runs Acquire in the background and returns immediately. Pending.Result reports the
// grant or the error, even for a malformed request.
func (m *Mutex) AcquireAsync(ctx context.Context) *Pending { return m.q.acquireAsync(ctx) }

// WithWait returns a copy of m whose acquires give up after d. It limits neither the function of Do
// nor the grant. Each call of Acquire, TryAcquire, AcquireAsync or Do has its own d, and fails as
// if its context had timed out: the error matches context.DeadlineExceeded, and also
// ErrNotAcquired if another owner holds the lock. If the context ends earlier, so does the wait.
//
// With 0, every acquire is a TryAcquire, which waits only for the service's response. With a
// negative d, acquires return ErrInvalid. The limit does not apply to Grant.Upgrade, or to a
// Locker, which cannot fail.
func (m *Mutex) WithWait(d time.Duration) *Mutex { return &Mutex{m.q.withWait(d)} }

// WithReentrantOwner returns a copy of m that acquires for the given owner, such as a request ID:
// at most 128 bytes of UTF-8, not starting with "~". If the owner already holds the lock through
// this Client, an acquire succeeds immediately, with a new grant and the token of the existing
// hold. The empty string restores the default. To describe a holder, use WithNote instead.
//
// While the client keeps the lock of the owner's lost grant (see Grant), the owner's acquires of
// that lock fail with ErrLost: release the grant first.
//
// Deadlock detection assumes that an owner keeps its locks while it waits for another.
func (m *Mutex) WithReentrantOwner(owner string) *Mutex { return &Mutex{m.q.withOwner(owner)} }

// WithNote returns a copy of m whose acquires say for whom they are, such as a person or a host,
// and why. Listings show that: see Party. A note never changes who is granted. Either part can be
// empty. who loses a colon before a space, and is truncated to 48 bytes; both together to about
// 110. With redis://, only this process sees them. If either exceeds 64 KiB, acquires return
// ErrInvalid.
//
// Listings have room for a note or for a reentrant owner. With both, acquires return ErrInvalid.
func (m *Mutex) WithNote(who, why string) *Mutex { return &Mutex{m.q.withNote(who, why)} }

// WithMaxHold returns a copy of m whose grants are lost d after they were granted, even if the
// session is renewed. d must exceed 200 ms; 0 means no limit. The holder stops early, by a safety
// margin of at least 200 ms and otherwise up to d/10, or d/5 after a wait. So a max hold of 1 s is
// valid for 0.8 s, less the network's delay, with any TTL.
//
// The margin is all the time that the work has to stop: at d, the service ends the hold regardless.
// Finish before Grant.ValidUntil, or fence the resource.
func (m *Mutex) WithMaxHold(d time.Duration) *Mutex { return &Mutex{m.q.withMaxHold(d)} }

// WithMinHold returns a copy of m whose lock stays unavailable for d after it was granted, even if
// the holder releases it or dies. Only an operator can free it earlier. A job that several hosts
// start by their own clocks therefore runs once, provided that d exceeds the clock skew. d must not
// exceed the max hold, if any. Without capability.Set.MinHold, acquires return ErrUnsupported.
func (m *Mutex) WithMinHold(d time.Duration) *Mutex { return &Mutex{m.q.withMinHold(d)} }

// WithMaxWaiters returns a copy of m whose Acquire fails immediately with ErrNotAcquired if it
// would make the queue longer than n. This keeps callers from piling up behind a slow holder. 0
// means no limit. With redis:// and etcd://, acquires return ErrUnsupported.
func (m *Mutex) WithMaxWaiters(n int) *Mutex { return &Mutex{m.q.withMaxWaiters(n)} }

// WithHoldKey returns a copy of m that is not blocked by a manual hold ("lockd hold") with this
// key, or by the clients that wait for that hold. Its grants are ordinary ones: they exclude each
// other, and keep the lock if the manual hold ends first. They cannot be downgraded while it lasts.
// Without such a hold, the key has no effect. The empty string restores the default.
//
// Acquires return ErrUnsupported with redis:// and etcd://.
func (m *Mutex) WithHoldKey(key string) *Mutex { return &Mutex{m.q.withHoldKey(key)} }

// Holders lists the lock's holders. The result can be stale by the time it arrives: never use it to
// decide whether to work without the lock. The errors are those of Client.Inspect.
func (m *Mutex) Holders(ctx context.Context) ([]Holder, error) { return m.q.soleHolder(ctx) }

// IsLocked reports whether any client, including this one, holds the lock, or whether an earlier
// waiter keeps new requests out. The result can be stale by the time it arrives: to take the lock
// if it is free, use TryAcquire.
func (m *Mutex) IsLocked(ctx context.Context) (bool, error) { return m.q.isTaken(ctx) }
