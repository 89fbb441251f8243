package session

import (
	"context"
	"sync"

	"github.com/lockd-io/lockd/lockapi/backend"
)

// Closing a session releases its locks, whatever runs under them. Suppose that a leader's function
// needs 300 ms to finish a batch after SIGTERM. If the process closed its client meanwhile, the
// next leader would start next to it. So a client knows which functions run, and can wait for them.

// running is the set of functions that run under a client's grants.
type running struct {
	mu      sync.Mutex // guards the fields below
	cancels map[*context.CancelCauseFunc]struct{}
	drained chan struct{} // nil until Drain is called; closed once cancels is empty
}

// Begin registers a function that is about to run under the hold. It returns a context that Drain
// cancels, and end, which must be called once the hold has been released. After Drain, the context
// is already canceled, and the error is ErrClosed.
func (h Hold) Begin(parent context.Context) (ctx context.Context, end func(), err error) {
	r := &h.grant.session.client.running
	ctx, cancel := context.WithCancelCause(parent)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.drained != nil {
		cancel(backend.ErrClosed)
		return ctx, func() {}, backend.ErrClosed
	}
	if r.cancels == nil {
		r.cancels = make(map[*context.CancelCauseFunc]struct{})
	}
	r.cancels[&cancel] = struct{}{}
	return ctx, func() { r.end(&cancel) }, nil
}

func (r *running) end(cancel *context.CancelCauseFunc) {
	(*cancel)(nil)
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.cancels, cancel)
	if r.drained != nil && len(r.cancels) == 0 {
		close(r.drained)
	}
}

// Drain cancels the functions that have begun, lets no other begin, and waits until all have ended
// and, for at most a TTL, until no release is pending. The error is the cause of ctx.
func (c *Client) Drain(ctx context.Context) error {
	drained := c.running.cancel()
	select {
	case <-drained:
	case <-ctx.Done():
	}
	select {
	case <-drained: // even if ctx has ended too
	default:
		return context.Cause(ctx)
	}
	//fault:drain-ignores-pending-release return
	return c.awaitAllReleases(ctx)
}

func (r *running) cancel() (drained <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.drained != nil {
		return r.drained
	}
	r.drained = make(chan struct{})
	for cancel := range r.cancels {
		(*cancel)(backend.ErrClosed)
	}
	if len(r.cancels) == 0 {
		close(r.drained)
	}
	return r.drained
}
