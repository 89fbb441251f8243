package agent

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
)

// keyedRequestsMax limits an agent's keyed acquires in flight; each identity gets a quota. They
// continue without their callers, so nothing else bounds their number.
const keyedRequestsMax = 1 << 14

// keyedRequestTimeout is how long, beyond its wait, a keyed acquire is sent without a response.
// Machine time stops while there is no leader, so nothing else would end it before the next leader
// grants the lock to a caller that has left. HTTP callers wait for 10 s.
const keyedRequestTimeout = 9 * time.Second

// A requestKey is an idempotency key within a beneficiary's session.
type requestKey struct {
	session api.SessionID
	key     api.Nonce
}

// A keyedRequest is an acquire with an idempotency key. Once it is sent, it continues when its
// callers give up: a client that got no response retries, and finds either the request here or its
// grant in the state machine. Withdrawing it when the first connection closes could release a grant
// that a second connection has already received.
type keyedRequest struct {
	context.Context // never ends
	callers         atomic.Int64
	request         Request
	done            chan struct{} // closed when result and err are set
	result          api.Result
	err             error
}

// Value makes the request the caller.Caller of its commands.
func (f *keyedRequest) Value(key any) any {
	if _, is := key.(caller.Key); is {
		return f
	}
	return nil
}

// Wants implements caller.Caller. Without a caller the acquire is not sent, or not again.
func (f *keyedRequest) Wants(api.Op, caller.Stage) bool { return f.callers.Load() > 0 }

// join waits for the acquire with r's key, starting it if necessary.
func (a *Agent) join(ctx context.Context, r Request) (api.Result, error) {
	if r.Wait < 0 {
		return api.Result{},
			wrapAcquireError(r.Specs,
				fmt.Errorf("%w: an acquire with a key continues without its caller, so its wait must have a limit",
					backend.ErrInvalid))
	}
	f, err := a.startKeyed(r)
	if err != nil {
		return api.Result{}, wrapAcquireError(r.Specs, err)
	}
	defer f.callers.Add(-1)
	if !f.request.same(&r) {
		// another request has this key; the state machine would say the same
		return api.Result{Status: api.StatusInvalid}, nil
	}
	select {
	case <-f.done:
		return f.result, f.err
	case <-ctx.Done():
		return api.Result{}, wrapAcquireError(r.Specs, fmt.Errorf("%w: %w (it continues; repeat it with the same key)",
			backend.ErrUnknown, ctx.Err()))
	}
}

func (a *Agent) startKeyed(r Request) (*keyedRequest, error) {
	at := requestKey{r.For.Session, r.Key}
	a.mu.Lock()
	defer a.mu.Unlock()
	f, by := a.keyed[at], r.For.Identity
	own := a.perIdentity[by]
	switch {
	case f != nil:
		f.callers.Add(1)
		return f, nil
	case a.closing:
		return nil, backend.ErrClosed
	case own >= fsm.QuotaShare(len(a.keyed)-own, keyedRequestsMax):
		return nil, &backend.OverloadError{
			What: fmt.Sprintf("acquires with keys at this node: %s has reached its quota, %d: wait until some have ended",
				by, own), RetryAfter: time.Second,
		}
	}
	r.Specs = slices.Clone(r.Specs)
	f = &keyedRequest{Context: context.Background(), request: r, done: make(chan struct{})}
	f.callers.Add(1)
	a.keyed[at] = f
	a.perIdentity[by]++
	a.running.Go(func() {
		ctx, cancel := context.WithTimeout(f, r.Wait+keyedRequestTimeout)
		defer cancel()
		f.result, f.err = a.acquire(ctx, &f.request, true)
		a.mu.Lock()
		delete(a.keyed, at)
		a.perIdentity[by]--
		if a.perIdentity[by] == 0 {
			delete(a.perIdentity, by)
		}
		a.mu.Unlock()
		close(f.done)
	})
	return f, nil
}

// same reports whether two requests are equal apart from their wait and their identity: a client
// can retry from another address.
func (q *Request) same(r *Request) bool {
	return q.For.Session == r.For.Session && q.For.Secret == r.For.Secret && q.For.Proof == r.For.Proof &&
		q.Owner == r.Owner && q.MaxHold == r.MaxHold && q.MinHold == r.MinHold && q.Converts == r.Converts &&
		q.Notify == r.Notify && slices.Equal(q.Specs, r.Specs)
}
