package session

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Closing a session releases its locks, whatever runs under them. Suppose that a job needs 300 ms
// to finish a batch after SIGTERM. If the process closed its session meanwhile, another replica
// would run the same slot next to it. So a client drains first: it cancels the functions that run
// under its grants, and keeps the session until they have returned (R4).

// drainTimeout is how long Close waits for functions if its caller has set no limit.
const drainTimeout = 10 * time.Second

// ErrStillRunning means that Close has left the session open.
var ErrStillRunning = errors.New("a function still runs under a lock, so the client keeps its locks until it returns")

// running is the set of functions that run under a client's grants.
type running struct {
	draining context.Context // ends when Close is called; canceled with mu held
	drain    context.CancelFunc
	lingers  chan struct{} // closed if Close finds a function, so that the session does not end yet
	drained  chan struct{} // closed once the client is draining, and grants is empty

	mu     sync.Mutex // guards grants
	grants map[*context.CancelCauseFunc]*Grant
}

func newRunning() *running {
	r := &running{
		lingers: make(chan struct{}), drained: make(chan struct{}), grants: make(map[*context.CancelCauseFunc]*Grant),
	}
	r.draining, r.drain = context.WithCancel(context.Background())
	return r
}

// Draining returns a context that ends when Close is called.
func (c *Client) Draining() context.Context { return c.running.draining }

// Begin registers a function that is about to run under the grant. It returns the function's
// context, which is like that of Context, but which Close cancels. The caller must release the
// grant, even if it is lost, and then call end. The error is that of derive, or ErrClosed.
func (g *Grant) Begin(parent context.Context) (_ context.Context, end func(), _ error) {
	g.functions.Add(1) // first, so that every interruption that cancels the context counts
	ctx, cancel, err := g.derive(parent, true)
	r := g.session.client.running
	if err == nil && !r.add(&cancel, g, chainOf(parent)) {
		err = backend.ErrClosed
	}
	if err != nil {
		g.functions.Add(-1)
		cancel(nil)
		return nil, nil, err
	}
	return ctx, func() {
		g.functions.Add(-1)
		r.end(&cancel)
	}, nil
}

func (r *running) add(cancel *context.CancelCauseFunc, g *Grant, within chain) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.draining.Err() != nil && !r.enclosesLocked(within) {
		return false
	}
	r.grants[cancel] = g
	return true
}

func (r *running) end(cancel *context.CancelCauseFunc) {
	(*cancel)(nil)
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.grants, cancel)
	if r.draining.Err() != nil && len(r.grants) == 0 {
		close(r.drained)
	}
}

// admits reports whether an acquire can proceed. A function that Close waits for might need
// further locks to finish.
func (r *running) admits(ctx context.Context) bool { return r.draining.Err() == nil || r.encloses(ctx) }

// encloses reports whether ctx is nested in a running function's grant.
func (r *running) encloses(ctx context.Context) bool {
	within := chainOf(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.enclosesLocked(within)
}

func (r *running) enclosesLocked(within chain) bool {
	for _, g := range r.grants {
		if within.has(g) {
			return true
		}
	}
	return false
}

// cancelAndWait cancels the functions, and waits until all have ended. The error matches
// ErrStillRunning, or ErrUnknown if only their releases are outstanding.
func (r *running) cancelAndWait(ctx context.Context) error {
	if r.cancel() {
		return nil
	}
	if r.encloses(ctx) { // the caller would wait for itself
		return ErrStillRunning
	}
	switch err := awaitOnClose(ctx, r.drained, drainTimeout); {
	case err == nil:
		return nil
	case r.allReturned():
		return fmt.Errorf("%w: %w", backend.ErrUnknown, err)
	default:
		return fmt.Errorf("%w: %w", ErrStillRunning, err)
	}
}

// allReturned reports whether all functions have returned, and only their releases remain.
func (r *running) allReturned() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, g := range r.grants {
		if g.finishing.Load() < g.functions.Load() {
			return false
		}
	}
	return true
}

// cancel cancels the functions, and reports whether none is running.
func (r *running) cancel() (drained bool) {
	for _, cancel := range r.beginDraining() {
		cancel(backend.ErrClosed)
	}
	select {
	case <-r.drained:
		return true
	default:
		return false
	}
}

// beginDraining returns the functions to cancel, or nil if it has been called before.
func (r *running) beginDraining() (cancels []context.CancelCauseFunc) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.draining.Err() != nil {
		return nil
	}
	r.drain()
	if len(r.grants) == 0 {
		close(r.drained)
		return nil
	}
	close(r.lingers)
	for cancel := range r.grants {
		cancels = append(cancels, *cancel)
	}
	return cancels
}

// awaitOnClose waits until done is closed or ctx ends. If ctx has no deadline, limit applies. So
// it does if ctx has already ended: a deferred Close often gets the context that SIGTERM canceled.
func awaitOnClose(ctx context.Context, done <-chan struct{}, limit time.Duration) error {
	ctx = wait.ForShutdown(ctx)
	if _, has := ctx.Deadline(); !has {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	ctx, cancel := withWithdrawTimeout(ctx)
	defer cancel()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
