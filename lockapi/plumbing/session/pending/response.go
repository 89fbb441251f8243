package pending

import (
	"context"
	"sync"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Responses collects responses while a table is locked, for delivery after it is unlocked. The zero
// value is empty.
type Responses struct{ all []response }

type response struct {
	respond Func
	key     api.Key
	result  api.Result
	err     error
}

// Fail replaces every collected response with err.
func (r *Responses) Fail(err error) {
	for i := range r.all {
		r.all[i].result, r.all[i].err = api.Result{}, err
	}
}

// Deliver calls the callers and empties r.
func (r *Responses) Deliver() {
	for i := range r.all {
		one := &r.all[i]
		one.respond(one.key, one.result, one.err)
	}
	clear(r.all)
	r.all = r.all[:0]
}

// Waiters lets goroutines block on a response without allocating. The zero value is ready to use.
type Waiters struct{ pool sync.Pool }

type waiter struct {
	ready   chan struct{} // capacity 1
	result  api.Result
	err     error
	respond Func
}

func newWaiter() *waiter {
	w := &waiter{ready: make(chan struct{}, 1)}
	w.respond = func(_ api.Key, r api.Result, err error) {
		w.result, w.err = r, err
		w.ready <- struct{}{}
	}
	return w
}

// Do calls submit and waits for the response. If ctx ends first, Do calls withdraw, which returns
// the error for the caller, or nil if it is too late and the response is being delivered.
func (p *Waiters) Do(
	ctx context.Context, submit func(Func) (Ticket, error), withdraw func(Ticket) error,
) (api.Result, error) {
	w, _ := p.pool.Get().(*waiter)
	if w == nil {
		w = newWaiter()
	}
	ticket, err := submit(w.respond)
	if err == nil {
		err = w.wait(ctx, ticket, withdraw)
	}
	r := w.result
	w.result, w.err = api.Result{}, nil
	p.pool.Put(w)
	return r, err
}

func (w *waiter) wait(ctx context.Context, ticket Ticket, withdraw func(Ticket) error) error {
	first, second := backend.Ends(ctx)
	select {
	case <-w.ready:
		return w.err
	case <-first:
	case <-second:
	}
	if err := withdraw(ticket); err != nil {
		return err
	}
	<-w.ready
	return w.err
}
