package lockapi

import (
	"context"
	"errors"
	"sync"
	"time"
)

// unlockTimeout is how long Unlock waits for the service to answer.
const unlockTimeout = time.Second

// Locker returns m as a sync.Locker, for code that wants one. Prefer Acquire, which can return
// an error, and whose grant has a Context and a fencing Token.
//
// Lock waits until the lock is granted, also while the service does not answer. If an error
// shows that this is useless (ErrInvalid, ErrConflict, ErrLimit, ErrUnsupported, ErrFenced,
// ErrClosed and so on), it panics with that error, because it must not return without the lock.
// So close the client only when nobody uses its Lockers any more.
//
// The lock may be lost before Unlock: see ErrLost. The code between Lock and Unlock does not
// learn that, so lost is called with the cause as soon as the client knows: ErrLost, or ErrClosed
// if the client was closed. It must see to it that the work stops or is repeated: it may end the
// process, or cancel a context. It is called once for each Lock whose lock was lost, on any
// goroutine, and before Unlock returns; it must not call Unlock. If lost is nil, Locker panics.
//
// Unlock releases the lock. If the service does not answer within a second, Unlock returns and
// the client continues in the background. If the Locker is not locked, it panics with
// ErrNotHeld. Any goroutine may unlock a Locker; another Locker of the same name is another
// owner.
func (m *Mutex) Locker(lost func(error)) sync.Locker { return newLocker(&m.q, lost) }

// Locker returns the writing side of m as a sync.Locker: see Mutex.Locker.
func (m *RWMutex) Locker(lost func(error)) sync.Locker { return newLocker(&m.q, lost) }

// RLocker returns the reading side of m as a sync.Locker: see Mutex.Locker. It can be locked
// several times at once, as that of a sync.RWMutex.
func (m *RWMutex) RLocker(lost func(error)) sync.Locker { return newLocker(m.shared(), lost) }

// A locker keeps the grants of Lock for Unlock.
type locker struct {
	request *request
	lost    func(error)

	mu   sync.Mutex    // guards held
	held []*lockerHold // in the order of their Locks
}

// A lockerHold is the result of one Lock.
type lockerHold struct {
	grant   *Grant
	told    sync.Once   // of the loss
	unwatch func() bool // stops the goroutine that waits for a loss
}

func newLocker(q *request, lost func(error)) *locker {
	if lost == nil {
		panic("lockapi: a Locker needs a function that is called if the lock is lost")
	}
	return &locker{request: q, lost: lost}
}

// Lock implements sync.Locker.
func (l *locker) Lock() {
	g, err := l.request.acquire(context.Background(), true)
	for errors.Is(err, ErrLost) { // before it could be used
		g, err = l.request.acquire(context.Background(), true)
	}
	if err != nil {
		panic(err)
	}
	h := &lockerHold{grant: g}
	ctx := g.Context()
	h.unwatch = context.AfterFunc(ctx, func() { l.tell(h, context.Cause(ctx)) })
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held = append(l.held, h)
}

// tell calls lost, unless it was called for h. It returns when that call has returned.
func (l *locker) tell(h *lockerHold, cause error) { h.told.Do(func() { l.lost(cause) }) }

// Unlock implements sync.Locker.
func (l *locker) Unlock() {
	h := l.oldest()
	h.unwatch()
	ctx, cancel := context.WithTimeout(context.Background(), unlockTimeout)
	defer cancel()
	err := h.grant.Release(ctx)
	switch cause := context.Cause(h.grant.Context()); {
	case !errors.Is(cause, context.Canceled): // it had ended before Release
		l.tell(h, cause)
	case errors.Is(err, ErrLost) && !errors.Is(err, ErrClosed): // only the service knew that
		l.tell(h, err)
	}
}

// oldest removes the oldest hold. If there are several, their holders are equal, and a MaxHold
// ends the oldest first: the others keep those that last longest.
func (l *locker) oldest() *lockerHold {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.held) == 0 {
		panic(wrapError("unlock", l.request.Spec.Name, ErrNotHeld))
	}
	h := l.held[0]
	l.held = l.held[1:]
	return h
}
