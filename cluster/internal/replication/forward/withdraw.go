package forward

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
)

// retract removes a command that was certainly not sent. It returns false and does nothing if
// another caller has joined, or if the command was sent again meanwhile.
func (p *PendingCommands) retract(at Ticket) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := at.pending
	if w.shared || w.callers != at.caller || w.resends > 0 || w.answered {
		return false
	}
	p.drop(w)
	p.refused++
	return true
}

// Withdraw removes a caller that has stopped waiting. withdrawn is false if the caller was already
// answered or is being answered. sent tells whether the command was ever sent. Without callers, a
// command is not sent again.
func (p *PendingCommands) Withdraw(leaver Ticket) (sent, withdrawn bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := leaver.pending
	if w == nil {
		return false, false
	}
	for at := &w.callers; *at != nil; at = &(*at).next {
		if *at != leaver.caller {
			continue
		}
		*at = leaver.caller.next
		if w.callers == nil {
			p.drop(w)
		}
		return w.sent, true
	}
	return w.sent, false
}

// drainEvery is the polling interval of Drain.
const drainEvery = 5 * time.Millisecond

// Drain refuses new commands with why, and waits until the pending ones are answered, ctx ends or over is
// closed. It returns how many are left.
func (p *PendingCommands) Drain(ctx context.Context, why error, over <-chan struct{}) (left int) {
	p.mu.Lock()
	if p.closed == nil {
		p.closed = why
	}
	p.mu.Unlock()
	ctx, done := wait.Until(ctx, over)
	defer done()
	for left = p.unanswered(); left > 0 && wait.For(ctx, nil, drainEvery); {
		left = p.unanswered()
	}
	return left
}

// unanswered counts the commands that have callers.
func (p *PendingCommands) unanswered() (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.byKey {
		if w.callers != nil {
			n++
		}
	}
	return n
}

// Close answers all callers with an error that wraps why: OutcomeUnknown if their command was sent. Others, and later commands, are
// refused with why itself. It does not say that a command was not sent: the caller may have sent it before, and ask again.
func (p *PendingCommands) Close(why error) {
	var sent, unsent answers
	p.mu.Lock()
	if p.closed == nil {
		p.closed = why
	}
	sent.err, unsent.err = OutcomeUnknown(why), p.closed
	for _, w := range p.byKey {
		if w.sent {
			sent.add(w.callers, fsm.Result{})
		} else {
			unsent.add(w.callers, fsm.Result{})
		}
		p.drop(w)
	}
	p.mu.Unlock()
	sent.deliver()
	unsent.deliver()
}
