package remote

import (
	"context"
	"errors"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// Three callers wait for the same command, and the first and last give up. Both get ErrUnknown if
// the command may have taken effect, even though it was only sent for the first. The remaining
// caller gets the response over the next link.
func TestSecondCallerInheritsUnknown(t *testing.T) {
	for refusal, unknown := range map[lockdv1.Refusal]bool{
		lockdv1.Refusal_REFUSAL_UNKNOWN: true, lockdv1.Refusal_REFUSAL_UNAVAILABLE: false,
	} {
		b, l := idleBackend()
		c := openCommand(1)
		response := api.Outcome{Kind: api.OutcomeResponse, Key: c.Key()}
		first, _ := b.start(&c)
		b.deliver(l, wire.Outcome{Outcome: response, Refusal: refusal})
		stays, _ := b.start(&c)
		last, _ := b.start(&c)
		for _, p := range []*probe{first, last} {
			err := b.withdraw(p.ticket, context.Canceled)
			if !is(err, context.Canceled) || is(err, backend.ErrUnknown) != unknown ||
				is(err, backend.ErrUnavailable) == unknown {
				t.Errorf("%v: a caller that gives up: %v", refusal, err)
			}
		}
		_, b.link = idleBackend()
		b.send(stays.call)
		if b.link.out.Size() == 0 {
			t.Errorf("%v: the command was not resent", refusal)
		}
		response.Result.Status = api.StatusOK
		b.deliver(b.link, wire.Outcome{Outcome: response})
		if first.done || last.done || stays.err != nil || stays.result.Status != api.StatusOK {
			t.Errorf("%v: the caller that stays: %+v", refusal, stays)
		}
	}
}

// TestEndedContext: if the context has ended before the call, nothing is sent, and the error
// says so.
func TestEndedContext(t *testing.T) {
	w := newWorld(t, 1)
	b := w.open(Options{}, 0)
	u := w.user(b, 1)
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	for range 50 {
		if _, err := b.Do(ctx, u.acquire("x")); !is(err, lockapi.ErrUnavailable, context.Canceled) ||
			errors.Is(err, lockapi.ErrUnknown) {
			t.Errorf("got %v; want ErrUnavailable and context.Canceled, and not ErrUnknown", err)
		}
	}
	u.do(u.release(1 << 40)) // comes after whatever was sent before
	if v, err := w.machine.Inspect(t.Context(), backend.Query{Name: "x"}); err != nil || v.Locks[0].Kind != 0 {
		t.Errorf("an acquire was sent: %+v, %v", v, err)
	}
}

// isRefused reports whether c is pending and waiting to be resent.
func (b *Backend) isRefused(c api.Command) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	a := b.pending.Get(c.Key())
	return a != nil && a.State.sentOn == nil
}
