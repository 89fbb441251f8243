package lockapi

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// A Pending is an acquire that runs in the background, so that a goroutine can select on it:
//
//	pending := client.Mutex("report").AcquireAsync(ctx)
//	defer pending.Cancel()
//	select {
//	case <-pending.Done():
//		grant, err := pending.Result()
//		...
//	case <-shutdown:
//		return
//	}
//
// It waits and fails like Mutex.Acquire. The grant goes to whichever is called first: Result, whose
// caller must release it, or Cancel, which releases it. If neither is called, the lock stays held.
//
// Two acquires that are started in succession can reach the queue in either order. A Pending is
// safe for concurrent use.
type Pending struct {
	request  request
	stop     context.CancelFunc // ends the wait
	done     chan struct{}      // closed when grant and err are final
	querying chan struct{}      // capacity 1: full during a call to Position

	mu       sync.Mutex // guards the fields below; never held across a call
	claim    claim
	grant    *Grant
	err      error
	queued   *session.Waiting // the latest queue entry; nil before the first
	requeued chan struct{}    // closed and replaced when queued changes
}

// A claim says who owns the grant of a Pending. The first claim wins.
type claim uint8

const (
	unclaimed claim = iota
	taken           // by the caller of Result
	canceled
)

func (q *request) acquireAsync(ctx context.Context) *Pending {
	p := newPending(q)
	ctx, p.stop = context.WithCancel(ctx)
	if !q.engine.Go(func() { p.run(ctx) }) {
		p.stop()
		return p.fail(ErrClosed)
	}
	return p
}

func newPending(q *request) *Pending {
	p := &Pending{
		request: *q, stop: func() {},
		done: make(chan struct{}), querying: make(chan struct{}, 1), requeued: make(chan struct{}),
	}
	p.request.Observer = (*pendingObserver)(p)
	return p
}

// pendingObserver keeps the engine's callback out of Pending's method set.
type pendingObserver Pending

func (p *pendingObserver) Queued(w *session.Waiting) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queued = w
	close(p.requeued)
	p.requeued = make(chan struct{})
}

// fail completes an acquire that was never started.
func (p *Pending) fail(err error) *Pending {
	p.err = p.request.wrapError(err)
	close(p.done)
	return p
}

func (p *Pending) run(ctx context.Context) {
	defer close(p.done)
	defer p.stop()
	g, err := p.request.acquire(ctx, true)
	p.mu.Lock()
	p.grant, p.err = g, err
	unwanted := g != nil && p.claim == canceled
	p.mu.Unlock()
	if unwanted {
		g.state.Discard()
	}
}

// claimAs claims the grant if it is unclaimed, and returns the winning claim.
func (p *Pending) claimAs(c claim) (winner claim, g *Grant, first bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	first = p.claim == unclaimed
	if first {
		p.claim = c
	}
	return p.claim, p.grant, first
}

// Done returns a channel that is closed when the acquire has ended and left nothing at the service
// except its grant, if any. A failed acquire is therefore not done until the service has responded
// or the client is closed.
func (p *Pending) Done() <-chan struct{} { return p.done }

// Result waits for Done and returns the grant, which the caller must release, or the error. Every
// call returns the same values. The errors are those of Mutex.Acquire, but ErrUnknown occurs only
// if the client was closed or fenced while the service was not responding.
//
// If Cancel was called first, the error is context.Canceled, and neither a hold nor a queue
// position remains when Result returns.
func (p *Pending) Result() (*Grant, error) {
	<-p.done
	if winner, g, _ := p.claimAs(taken); winner == canceled && g != nil {
		g.state.Discard() // waits for the release that Cancel started
		return nil, p.request.wrapError(context.Canceled)
	}
	return p.grant, p.err
}

// Cancel leaves the queue or releases the grant. It returns immediately; Result waits for the
// outcome. Once Result has returned the grant, Cancel does nothing, so it is safe to defer.
func (p *Pending) Cancel() {
	p.stop()
	if _, g, first := p.claimAs(canceled); first && g != nil {
		p.request.engine.Go(g.state.Discard) // a closed client has no grants
	}
}

// Position returns the acquire's position in the queue, or in the longest of its queues: 1 is next,
// and 0 means that it no longer waits. Behind more than 250 waiters, the result is the length of
// the queue. It can be stale by the time it arrives.
//
// Each call costs the service one command, and waits until the acquire is queued. If ctx ends
// first, the error matches ErrUnavailable and ctx's error. It is ErrForbidden if the access policy
// no longer allows the lock. Errors do not affect the acquire.
//
// Experimental: it can change or be removed in a minor release.
func (p *Pending) Position(ctx context.Context) (int, error) {
	select {
	case p.querying <- struct{}{}:
		defer func() { <-p.querying }()
	case <-ctx.Done():
		return 0, p.positionError(ctx)
	}
	for !p.ended() {
		p.mu.Lock()
		queued, requeued := p.queued, p.requeued
		p.mu.Unlock()
		if queued != nil {
			position, err := queued.Position(ctx)
			if err == nil || errors.Is(err, ErrForbidden) {
				return position, p.request.wrapError(err)
			}
		}
		select {
		case <-requeued:
		case <-p.done:
		case <-ctx.Done():
			return 0, p.positionError(ctx)
		}
	}
	return 0, nil
}

func (p *Pending) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

func (p *Pending) positionError(ctx context.Context) error {
	return p.request.wrapError(fmt.Errorf("%w: queue position unknown: %w", ErrUnavailable, ctx.Err()))
}
