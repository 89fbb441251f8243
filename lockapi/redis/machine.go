package redis

import (
	"github.com/lockd-io/lockd/fsm"
)

// Redis decides who holds a name. Everything else that a Backend promises (exactly-once commands,
// events, deadlines, session expiry) comes from a state machine in this process. There, each
// acquire requests a unique lock, its gate. While Redis refuses a waiting acquire, this package's
// own session holds the gate. Once the keys are set, it releases the gate and the state machine
// grants the acquire. Every hold that the state machine ends is released in Redis.

// applyOwn applies a command of this package's own session.
func (b *Backend) applyOwn(c fsm.Command) fsm.Result { return b.apply(b.machine.Number(c)) }

// block takes a's gate so that the state machine does not grant a, and reports whether it
// succeeded.
func (b *Backend) block(a *acquire) bool {
	a.blocker = b.applyOwn(fsm.Command{Op: fsm.OpAcquire, Specs: a.gate}).Grant
	return a.blocker != 0
}

// unblock releases a's gate if it is blocked. If a is waiting, the state machine grants it.
func (b *Backend) unblock(a *acquire) {
	if shut := a.blocker; shut != 0 {
		a.blocker = 0
		b.applyOwn(fsm.Command{Op: fsm.OpRelease, Grant: shut})
	}
}

// apply applies an entry with at most one command and delivers its events. b.mu is held.
func (b *Backend) apply(command ...fsm.Command) fsm.Result {
	response, events := b.machine.Apply(command...)
	var left []*acquire
	for _, change := range b.machine.State.Changes() {
		if a := b.gates[change.Name]; a != nil && change.Session != b.machine.Own() && b.follow(a, &change) {
			left = append(left, a)
		}
	}
	b.translate(&response)
	for i := range events {
		o := &events[i]
		b.translate(o)
		if o.Kind == fsm.OutcomeEnded {
			b.forget(o.Key.Session)
			if b.returned != nil {
				b.ended = append(b.ended, *o)
				continue
			}
		}
		b.readers.Deliver(o)
	}
	for _, a := range left {
		b.unblock(a)
	}
	return response.Result
}

// follow carries a state machine change of a over to Redis. It reports whether a left its queue
// without a grant.
func (b *Backend) follow(a *acquire, change *fsm.Change) (left bool) {
	switch change.Kind {
	case fsm.ChangeGranted:
		a.accepted, a.grant = true, change.Grant
		if a.minHold > 0 {
			a.least = b.now() + a.minHold
		}
		b.grants[change.Grant] = a
	case fsm.ChangeQueued:
		a.accepted = true
		b.queue(a)
	case fsm.ChangeLeft:
		b.unqueue(a)
		if change.Reason != fsm.StatusOK {
			b.finish(a)
			return true
		}
	case fsm.ChangeEnded:
		if change.Reason != fsm.StatusAbandoned { // otherwise the client never saw the grant
			a.keep()
		}
		b.leave(a)
		b.finish(a)
	case fsm.ChangeExtended, fsm.ChangeLine, fsm.ChangeMessage:
		// The holders and waiters stay the same.
	}
	return false
}
