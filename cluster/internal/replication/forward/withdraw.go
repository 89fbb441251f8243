package forward

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
)

// retract removes a command that was definitely not sent. It does nothing and returns false if
// another caller has joined or the command has been resent in the meantime.
func (p *PendingCommands) retract(ticket pending.Ticket) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.table.Find(ticket)
	if w == nil || w.State.shared || w.State.resends > 0 {
		return false
	}
	p.table.Withdraw(w, ticket)
	p.refused++
	return true
}

// Withdraw removes a caller that has stopped waiting. withdrawn is false if its response has been
// or is being delivered. sent reports whether the command was ever sent. A command without callers
// is not resent.
func (p *PendingCommands) Withdraw(ticket pending.Ticket) (sent, withdrawn bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.table.Find(ticket)
	if w == nil {
		return false, false
	}
	sent = w.State.sent
	p.table.Withdraw(w, ticket)
	return sent, true
}

// drainEvery is the polling interval of Drain.
const drainEvery = 5 * time.Millisecond

// Drain makes new commands fail with why, and waits until none is pending, ctx ends or stopped is
// closed. It returns how many are left.
func (p *PendingCommands) Drain(ctx context.Context, why error, stopped <-chan struct{}) (left int) {
	p.mu.Lock()
	if p.closed == nil {
		p.closed = why
	}
	p.mu.Unlock()
	ctx, done := wait.Until(ctx, stopped)
	defer done()
	for left = p.outstanding(); left > 0 && wait.For(ctx, nil, drainEvery); {
		left = p.outstanding()
	}
	return left
}

// outstanding returns the number of commands that have callers.
func (p *PendingCommands) outstanding() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.table.Len()
}

// Close fails all pending and future commands. The error is OutcomeUnknown(why) for commands that
// were sent, and why itself for the others. That error does not claim that a command was never
// sent, because its caller may be retrying it.
func (p *PendingCommands) Close(why error) {
	var out pending.Responses
	p.mu.Lock()
	if p.closed == nil {
		p.closed = why
	}
	unknown := OutcomeUnknown(why)
	for w := range p.table.All() {
		err := p.closed
		if w.State.sent {
			err = unknown
		}
		p.table.Complete(w, &api.Result{}, err, &out)
	}
	clear(p.unverified)
	p.mu.Unlock()
	out.Deliver()
}
