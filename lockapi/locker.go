package lockapi

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// unlockTimeout is how long Unlock waits for a response.
const unlockTimeout = time.Second

// Locker returns m as a sync.Locker, for code that requires one. Prefer Acquire, which can return
// an error, and whose grant has a context and a fencing token.
//
// Lock waits until the lock is granted, even while the service is unreachable. It must not return
// without the lock, so it panics on a permanent error (ErrInvalid, ErrConflict, ErrLimit,
// ErrUnsupported, ErrClosed and so on). Close the client only when its Lockers are no longer in
// use.
//
// The lock can be lost before Unlock, and the code in between cannot tell. So lost is called as
// soon as the client finds out, with ErrLost, or ErrClosed if the client is closed. It must stop
// the work or have it redone, for example by canceling a context or exiting the process. It is
// called once per lost Lock, on any goroutine, before Unlock returns, and must not call Unlock or
// Client.Close. As under Do, the client releases nothing before Unlock, and Close waits for that.
// An outage counts as a loss even if the service has kept the lock. With a reentrant owner, a
// further Lock succeeds even after a loss. Locker panics if lost is nil.
//
// Unlock releases the lock. If the service does not respond within a second, Unlock returns and the
// client continues in the background. It panics with ErrNotHeld if the Locker is not locked. Any
// goroutine can unlock a Locker; another Locker for the same name is another owner.
func (m *Mutex) Locker(lost func(error)) sync.Locker { return newLocker(&m.q, lost) }

// Locker returns the write side of m as a sync.Locker: see Mutex.Locker.
func (m *RWMutex) Locker(lost func(error)) sync.Locker { return newLocker(&m.q, lost) }

// RLocker returns the read side of m as a sync.Locker: see Mutex.Locker. As with sync.RWMutex, it
// can be locked several times concurrently.
func (m *RWMutex) RLocker(lost func(error)) sync.Locker { return newLocker(m.shared(), lost) }

// A locker keeps the grants of Lock for Unlock.
type locker struct {
	request request
	lost    func(error)

	mu   sync.Mutex    // guards held
	held []*lockerHold // oldest first
}

// A lockerHold is the result of one Lock.
type lockerHold struct {
	grant    *Grant
	work     context.Context
	end      func()      // see session.Grant.Begin
	notified sync.Once   // reports the loss
	unwatch  func() bool // stops the goroutine that waits for a loss
}

func newLocker(q *request, lost func(error)) *locker {
	if lost == nil {
		panic("lockapi: a Locker needs a function that is called if the lock is lost")
	}
	l := &locker{request: *q, lost: lost}
	l.request.ReentersLost = true // Lock would otherwise wait for its own caller's Unlock
	l.request.Wait = nil          // Lock must not return without the lock
	return l
}

// Lock implements sync.Locker.
func (l *locker) Lock() {
	h, err := l.begin()
	for errors.Is(err, ErrLost) { // lost before it could be used
		h, err = l.begin()
	}
	if err != nil {
		panic(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held = append(l.held, h)
}

// begin acquires the lock, for code that counts as a function under Do.
func (l *locker) begin() (*lockerHold, error) {
	g, err := l.request.acquire(context.Background(), true)
	if err != nil {
		return nil, err
	}
	work, end, err := g.state.Begin(context.Background())
	if err != nil {
		return nil, g.abandon(context.Background(), g.wrapError("use", err))
	}
	h := &lockerHold{grant: g, work: work, end: end}
	h.unwatch = context.AfterFunc(work, func() { l.notify(h, context.Cause(work)) })
	return h, nil
}

// notify calls lost at most once for h, and returns when that call has returned.
func (l *locker) notify(h *lockerHold, cause error) { h.notified.Do(func() { l.lost(cause) }) }

// Unlock implements sync.Locker.
func (l *locker) Unlock() {
	h := l.oldest()
	defer h.end()
	if !h.unwatch() {
		l.notify(h, context.Cause(h.work))
	}
	ctx, cancel := context.WithTimeout(context.Background(), unlockTimeout)
	defer cancel()
	err := h.grant.state.Conclude(ctx, api.RunEnd{})
	switch cause := h.grant.state.Cause(); {
	case !errors.Is(cause, ErrNotHeld): // ended before Release
		l.notify(h, cause)
	case errors.Is(err, ErrLost): // only the service knew
		l.notify(h, h.grant.wrapError("release", err))
	}
}

// oldest removes and returns the oldest hold. Readers are interchangeable, and a max hold ends the
// oldest first, so the remaining readers keep the grants that last longest.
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
