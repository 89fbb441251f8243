package remote

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/mailbox"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
)

// A call is a command that is waiting for its response.
type call = pending.Command[callState]

type callState struct {
	session    *session         // nil for an open or an attach
	prev, next *call            // in the session's list
	reader     *mailbox.Mailbox // receives the session's events if the command is an attach

	started time.Duration // when the first caller submitted the command, by clock
	sentOn  *link         // where the response is expected; nil if the command must be sent or resent
	sentAt  linkTime
	unknown bool // an earlier attempt may have taken effect
}

// mayHaveEffect reports whether the command may have taken effect.
func (s *callState) mayHaveEffect() bool { return s.sentOn != nil || s.unknown }

// Do implements backend.Backend. It resends c on each new connection until there is a response or
// ctx ends. In the latter case the error wraps ctx.Err(), and ErrUnknown if c may have taken effect
// or ErrUnavailable if not. If the node is overloaded, Do returns immediately and the caller
// decides when to retry. The error is ErrUnsupported if clients must not send c.
func (b *Backend) Do(ctx context.Context, c api.Command) (api.Result, error) {
	switch {
	case !c.Op.ClientMaySend():
		return api.Result{}, fmt.Errorf("%w: clients cannot send op %d", backend.ErrUnsupported, c.Op)
	case c.Behalf != api.BehalfSelf:
		return api.Result{}, fmt.Errorf("%w: a gRPC client cannot act on behalf of others", backend.ErrUnsupported)
	}
	c.Identity = "" // the node sets it
	if r := c.Validate(api.LevelLatest); r.Status != 0 {
		return r, nil // it might have no valid encoding, and the node could not say what is wrong
	}
	if c.Op == api.OpOpen {
		done, err := b.waitToOpen(ctx)
		if err != nil {
			return api.Result{}, err
		}
		defer done()
	}
	return b.do(ctx, &c, nil)
}

// do sends c and waits for the response. r is the reader for an attach, or nil.
func (b *Backend) do(ctx context.Context, c *api.Command, r *mailbox.Mailbox) (api.Result, error) {
	if err := ctx.Err(); err != nil {
		return api.Result{}, fmt.Errorf("%w: %w", backend.ErrUnavailable, err)
	}
	return b.waiters.Do(ctx,
		func(respond pending.Func) (pending.Ticket, error) { return b.submit(c, r, respond) },
		func(ticket pending.Ticket) error { return b.withdraw(ticket, ctx.Err()) })
}

// submit registers a caller for c and sends c, unless it is already pending for another caller.
func (b *Backend) submit(c *api.Command, r *mailbox.Mailbox, respond pending.Func) (pending.Ticket, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return pending.Ticket{}, backend.ErrClosed
	}
	if conflict := b.book.clusterConflict(); conflict != nil && c.Op == api.OpOpen {
		return pending.Ticket{}, conflict
	}
	raw := b.encode(c)
	if len(raw) > wire.CommandSizeMax { // it would end every stream on which it is resent
		return pending.Ticket{}, fmt.Errorf("%w: the command exceeds %d bytes", backend.ErrInvalid, wire.CommandSizeMax)
	}
	a, ticket, err := b.pending.Add(c.Key(), c.Op, raw, respond)
	if err != nil {
		return ticket, err
	}
	state := &a.State
	if a.Callers() > 1 {
		if state.sentOn != nil && state.sentOn == b.link {
			b.noteRetry(a)
		}
		return ticket, nil
	}
	state.reader = r
	if c.Op != api.OpAttach && c.Op != api.OpOpen {
		b.addCall(a)
	}
	b.send(a)
	state.started = state.sentAt.at
	if state.sentOn == nil {
		state.started = clock()
	}
	return ticket, nil
}

// encode returns the encoding of c, which is valid until the next call. mu is held.
func (b *Backend) encode(c *api.Command) []byte {
	b.encoded = api.AppendCommand(b.encoded[:0], c)
	return b.encoded
}

// send sends a on the current link, unless there is none or a has already been sent on it. If a's
// session is not attached there, send attaches it instead; markAttached then sends a.
func (b *Backend) send(a *call) {
	l, state := b.link, &a.State
	if l == nil || state.sentOn == l {
		return
	}
	if s := state.session; s != nil && s.attachedOn != l {
		b.reattach(s, l)
		return
	}
	state.unknown = state.mayHaveEffect()
	state.sentOn, state.sentAt = l, l.now()
	if a.Callers() > 1 { // it can get stuck here too, and its caller has already retried
		b.addOverdue(l, overdueCommand{key: a.Key})
	}
	if a.Op == api.OpAttach {
		var c api.Command
		_ = api.DecodeClientCommand(string(a.Raw), &c) // this package encoded it
		b.sendAttach(&c, l)
		return
	}
	l.out.Command(a.Raw)
}

// withdraw removes a caller whose context has ended, and returns its error. It returns nil if the
// response is already being delivered.
func (b *Backend) withdraw(ticket pending.Ticket, cause error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	a := b.pending.Find(ticket)
	if a == nil {
		return nil
	}
	kind := backend.ErrUnavailable
	//fault:unknown-reported-as-failure false
	if a.State.mayHaveEffect() {
		kind = backend.ErrUnknown
	}
	if a.Callers() == 1 {
		b.removeCall(a)
	}
	b.pending.Withdraw(a, ticket)
	return fmt.Errorf("%w: %w", kind, cause)
}

// complete removes a and adds the responses for its callers to out.
func (b *Backend) complete(a *call, r *api.Result, out *pending.Responses) {
	b.removeCall(a)
	b.pending.Complete(a, r, nil, out)
}

// fail is complete for an attempt that was not executed. If an earlier attempt may have been, the
// error becomes ErrUnknown.
func (b *Backend) fail(a *call, err error, out *pending.Responses) {
	switch {
	case !a.State.mayHaveEffect():
	case errors.Is(err, backend.ErrUnavailable): // which would claim that the command has no effect
		err = fmt.Errorf("%w: %s", backend.ErrUnknown, err.Error())
	default:
		err = fmt.Errorf("%w: %w", backend.ErrUnknown, err)
	}
	b.removeCall(a)
	b.pending.Complete(a, &api.Result{}, err, out)
}
