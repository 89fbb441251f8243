package remote

import (
	"context"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// errNumberInUse: a caller uses the number of another command. The machine would end the
// session for it, so the second command is not sent.
var errNumberInUse = fmt.Errorf("%w: another command with the same number is under way", backend.ErrInvalid)

// A call is one caller's wait for the answer to a command. If several callers wait for the same
// command, the first call has its state, and lists the others. Calls are pooled.
type call struct {
	commandState
	key fsm.Key
	// session is the one that the command belongs to; nil for opens, resumes and attaches.
	// prev and next list the session's commands.
	session    *session
	prev, next *call
	nextWaiter *call   // the next caller that waits for the same answer
	reader     *reader // gets the session's events, if the command is an Attach

	done   bool // result and err are set, and ready is about to be
	result fsm.Result
	err    error
	ready  chan struct{} // capacity 1
}

// commandState is what is known of an unanswered command. When the first caller gives up, the
// next one inherits it. Without unknown, say, that one might be told later that the command
// certainly has no effect.
type commandState struct {
	command  fsm.Command
	started  time.Duration // when the first caller asked for it, by clock
	sentOn   *link         // where it waits for its answer; nil if it must be sent (again)
	sentAt   linkTime
	unknown  bool                   // it was sent before, and may have taken effect then
	overload *backend.OverloadError // why a node refused it; it will be sent again
}

// mayHaveEffect tells whether the command may have taken effect, though no answer has come.
func (c *commandState) mayHaveEffect() bool { return c.sentOn != nil || c.unknown }

// Do implements backend.Backend. It sends c until there is an answer or ctx ends. Then the
// error is ErrUnknown if c may have taken effect, else ErrUnavailable, and in both cases also
// that of ctx. If c cannot be sent, it is ErrInvalid or ErrUnsupported.
func (b *Backend) Do(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	if err := checkCommand(&c); err != nil {
		return fsm.Result{}, err
	}
	if err := ctx.Err(); err != nil {
		return fsm.Result{}, fmt.Errorf("%w: %w", backend.ErrUnavailable, err)
	}
	if r := c.Validate(fsm.LevelLatest); r.Status != 0 {
		return r, nil // it might have no encoding
	}
	if c.Op == fsm.OpOpen {
		done, err := b.waitToOpen(ctx)
		if err != nil {
			return fsm.Result{}, err
		}
		defer done()
	}
	a, err := b.startCall(&c, nil)
	if err != nil {
		return fsm.Result{}, err
	}
	return b.await(ctx, a)
}

// checkCommand refuses commands for which a node would end the stream.
func checkCommand(c *fsm.Command) error {
	switch {
	case !c.Op.ClientMaySend():
		return fmt.Errorf("%w: clients do not send op %d", backend.ErrUnsupported, c.Op)
	case c.Behalf != fsm.BehalfSelf:
		return fmt.Errorf("%w: a client cannot act on behalf of others over this protocol", backend.ErrUnsupported)
	}
	return nil
}

// needsAttach tells whether c belongs to a session that must be attached on the stream first.
func needsAttach(c *fsm.Command) bool {
	return c.Op != fsm.OpOpen && c.Op != fsm.OpAttach && c.Op != fsm.OpResume
}

// startCall adds a caller for c, and sends c unless it is under way for another caller.
func (b *Backend) startCall(c *fsm.Command, r *reader) (*call, error) {
	key := c.Key()
	a := b.calls.Get().(*call)
	a.key, a.reader = key, r
	b.mu.Lock()
	defer b.mu.Unlock()
	conflict := b.book.clusterConflict() // read it once: it may change at any time
	switch {
	case b.closed:
		b.recycle(a)
		return nil, backend.ErrClosed
	case opensOrResumes(c) && conflict != nil:
		b.recycle(a)
		return nil, conflict
	}
	if first := b.inflight[key]; first != nil {
		if !sameCommand(&first.command, c) {
			b.recycle(a)
			return nil, errNumberInUse
		}
		a.nextWaiter, first.nextWaiter = first.nextWaiter, a
		if first.sentOn != nil && first.sentOn == b.link {
			b.noteRepeat(first)
		}
		return a, nil
	}
	a.command = *c
	b.inflight[key] = a
	if needsAttach(c) {
		b.addCall(a)
	}
	b.send(a)
	if a.started = a.sentAt.at; a.sentOn == nil {
		a.started = clock()
	}
	return a, nil
}

// send sends a's command, if there is a link, unless it was sent there already. If its session
// is not attached on that link, it is attached first.
func (b *Backend) send(a *call) {
	l := b.link
	if l == nil || a.sentOn == l {
		return
	}
	if s := a.session; s != nil && s.attachedOn != l {
		b.reattach(s, l)
		return
	}
	a.unknown = a.unknown || a.sentOn != nil
	a.sentOn, a.overload = l, nil
	a.sentAt = l.now()
	l.out.Command(fsm.AppendCommand(nil, &a.command))
}

// await returns a's answer, or an error when ctx ends. a must not be used afterwards.
func (b *Backend) await(ctx context.Context, a *call) (fsm.Result, error) {
	first, second := backend.Ends(ctx)
	select {
	case <-a.ready:
		return b.takeResult(a)
	case <-first:
	case <-second:
	}
	mayHaveEffect, overload, cancelled := b.cancelCall(a)
	if !cancelled {
		<-a.ready
		return b.takeResult(a)
	}
	b.recycle(a)
	kind := backend.ErrUnavailable
	switch {
	//fault:unknown-reported-as-failure false
	case mayHaveEffect:
		kind = backend.ErrUnknown
	case overload != nil:
		kind = overload
	}
	return fsm.Result{}, fmt.Errorf("%w: %w", kind, ctx.Err())
}

// takeResult returns the answer of a, which is ready, and recycles a.
func (b *Backend) takeResult(a *call) (fsm.Result, error) {
	r, err := a.result, a.err
	b.recycle(a)
	return r, err
}

// recycle clears a and returns it to the pool.
func (b *Backend) recycle(a *call) {
	*a = call{ready: a.ready}
	b.calls.Put(a)
}

// cancelCall removes a caller that gives up. cancelled is false if the caller has been
// answered, or is about to be.
func (b *Backend) cancelCall(a *call) (mayHaveEffect bool, overload *backend.OverloadError, cancelled bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if a.done {
		return false, nil, false
	}
	first := b.inflight[a.key]
	mayHaveEffect, overload = first.mayHaveEffect(), first.overload
	if first != a {
		before := first
		for before.nextWaiter != a {
			before = before.nextWaiter
		}
		before.nextWaiter = a.nextWaiter
		return mayHaveEffect, overload, true
	}
	b.removeCommand(a)
	if next := a.nextWaiter; next != nil {
		next.commandState = a.commandState
		b.inflight[next.key] = next
		if a.session != nil {
			b.addCall(next)
		}
	}
	b.removeIfDone(a.session)
	return mayHaveEffect, overload, true
}

// removeCommand removes a's command from the backend and from its session. The caller calls
// removeIfDone for the session.
func (b *Backend) removeCommand(a *call) {
	delete(b.inflight, a.key)
	if a.session != nil {
		a.session.removeCall(a)
	}
}

// complete sets the answer of all callers that wait for a's command, and appends them to woken.
// The caller passes that to wake when it has released mu.
func (b *Backend) complete(a *call, r fsm.Result, err error, woken []*call) []*call {
	b.removeCommand(a)
	b.removeIfDone(a.session)
	for ; a != nil; a = a.nextWaiter {
		a.result, a.err, a.done = r, err, true
		woken = append(woken, a)
	}
	return woken
}

// wake wakes callers that were answered, and clears the list. mu is not held.
func wake(woken []*call) {
	for i, a := range woken {
		woken[i] = nil
		a.ready <- struct{}{}
	}
}

// sameCommand tells whether two commands with the same number ask for the same. Mark and Seen
// may differ: they acknowledge earlier answers and events.
func sameCommand(x, y *fsm.Command) bool {
	a, b := *x, *y
	a.Mark, a.Seen, b.Mark, b.Seen = 0, 0, 0, 0
	return string(fsm.AppendCommand(nil, &a)) == string(fsm.AppendCommand(nil, &b))
}
