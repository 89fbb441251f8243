package agent

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/quota"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// flightsMax is how many acquires with keys an agent has in flight, of which each identity has a quota. They
// continue without their callers, so nothing else limits their number.
const flightsMax = 1 << 14

// flightTimeout is how long a flight is sent without an answer of the machine, in addition to its wait. Machine time stands still while there is
// no leader, so nothing else would end a flight before the next one, who would then give a lock to nobody. Callers over HTTP wait for 10 s.
const flightTimeout = 9 * time.Second

// A flightKey is a beneficiary with its own number of a request.
type flightKey struct {
	session fsm.SessionID
	key     fsm.Nonce
}

// A flight is an acquire with a key. It continues if its callers give up: a client without an
// answer repeats the request, and finds the flight here, or its grant in the machine. If the
// flight were withdrawn with the first connection, that could release a grant which a second
// connection has already got.
type flight struct {
	request Request
	done    chan struct{} // closed when result and err are set
	result  fsm.Result
	err     error
}

// join waits for the acquire with r's key, and starts it if there is none.
func (a *Agent) join(ctx context.Context, r Request) (fsm.Result, error) {
	if r.Wait < 0 {
		return fsm.Result{}, wrapAcquireError(r.Specs, fmt.Errorf("%w: an acquire with a key continues without its caller, so its wait must have a limit", backend.ErrInvalid))
	}
	f, err := a.flight(r)
	if err != nil {
		return fsm.Result{}, wrapAcquireError(r.Specs, err)
	}
	if !f.request.same(&r) {
		return fsm.Result{Status: fsm.StatusInvalid}, nil // the key of another request; the machine answers the same
	}
	select {
	case <-f.done:
		return f.result, f.err
	case <-ctx.Done():
		return fsm.Result{}, wrapAcquireError(r.Specs, fmt.Errorf("%w: %w (it continues; repeat it with the same key)", backend.ErrUnknown, ctx.Err()))
	}
}

func (a *Agent) flight(r Request) (*flight, error) {
	at := flightKey{r.For.Session, r.Key}
	a.mu.Lock()
	defer a.mu.Unlock()
	f, by := a.flights[at], r.For.Identity
	own := a.flying[by]
	switch {
	case f != nil:
		return f, nil
	case a.closing:
		return nil, backend.ErrClosed
	case own >= quota.Share(len(a.flights)-own, flightsMax):
		return nil, &backend.OverloadError{What: fmt.Sprintf("acquires with keys at this node: %s has its whole quota, %d: wait until some have ended", by, own), RetryAfter: time.Second}
	}
	r.Specs = slices.Clone(r.Specs)
	f = &flight{request: r, done: make(chan struct{})}
	a.flights[at] = f
	a.flying[by]++
	a.running.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), r.Wait+flightTimeout)
		defer cancel()
		f.result, f.err = a.acquire(ctx, &f.request, true)
		a.mu.Lock()
		delete(a.flights, at)
		if a.flying[by]--; a.flying[by] == 0 {
			delete(a.flying, by)
		}
		a.mu.Unlock()
		close(f.done)
	})
	return f, nil
}

// same reports whether two requests are equal, except for the time that they wait, and the identity: a client
// may repeat one from another address.
func (q *Request) same(r *Request) bool {
	return q.For.Session == r.For.Session && q.For.Secret == r.For.Secret && q.For.Proof == r.For.Proof && q.Owner == r.Owner && q.MaxHold == r.MaxHold && q.MinHold == r.MinHold && q.Converts == r.Converts && slices.Equal(q.Specs, r.Specs)
}
