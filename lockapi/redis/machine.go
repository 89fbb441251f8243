package redis

import (
	"github.com/lockd-io/lockd/fsm"
)

// This package has a session of its own in the machine. It holds the gates of acquires that Redis refuses.

// order applies a command of that session.
func (b *Backend) order(c fsm.Command) fsm.Result { return b.apply(b.machine.Number(c)) }

// shut closes the gate of a, so that the machine does not grant it, and tells whether it could.
func (b *Backend) shut(a *acquire) bool {
	a.shut = b.order(fsm.Command{Op: fsm.OpAcquire, Specs: a.gate}).Grant
	return a.shut != 0
}

// open opens the gate of a, if it is shut: if a waits, the machine grants it.
func (b *Backend) open(a *acquire) {
	if shut := a.shut; shut != 0 {
		a.shut = 0
		b.order(fsm.Command{Op: fsm.OpRelease, Grant: shut})
	}
}

// apply applies a command, or none, as an entry, and delivers events to their readers. b.mu is held.
func (b *Backend) apply(command ...fsm.Command) fsm.Result {
	answer, events := b.machine.Apply(command...)
	var left []*acquire
	for _, change := range b.machine.State.Changes() {
		if a := b.gates[change.Name]; a != nil && change.Session != b.machine.Own() && b.follow(a, &change) {
			left = append(left, a)
		}
	}
	b.translate(&answer)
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
		b.open(a)
	}
	return answer.Result
}

// follow does in Redis what the machine has done with an acquire. It tells whether that has left its queue without a grant.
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
		if change.Reason != fsm.StatusAbandoned { // else its client never had it
			a.keep()
		}
		b.leave(a)
		b.finish(a)
	}
	return false
}
