package redis

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// Redis decides who holds a name. Everything else that a Backend promises (exactly-once commands,
// events, deadlines, session expiry) comes from a state machine in this process. There, each
// acquire requests a unique lock, its gate. While Redis refuses a waiting acquire, this package's
// own session holds the gate. Once the keys are set, it releases the gate and the state machine
// grants the acquire. Every hold that the state machine ends is released in Redis.

// applyOwn applies a command of this package's own session.
func (b *Backend) applyOwn(c api.Command) api.Result { return b.apply(b.machine.Number(c)) }

// block takes a's gate so that the state machine does not grant a, and reports whether it
// succeeded.
func (b *Backend) block(a *acquire) bool {
	a.blocker = b.applyOwn(api.Command{Op: api.OpAcquire, Specs: a.gate}).Grant
	return a.blocker != 0
}

// unblock releases a's gate if it is blocked. If a is waiting, the state machine grants it.
func (b *Backend) unblock(a *acquire) {
	if shut := a.blocker; shut != 0 {
		a.blocker = 0
		b.applyOwn(api.Command{Op: api.OpRelease, Grant: shut})
	}
}

// apply applies an entry with at most one command and delivers its events. b.mu is held.
func (b *Backend) apply(command ...api.Command) api.Result {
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
		if o.Kind == api.OutcomeEnded {
			unconfirmed := b.holdBackEnd(o)
			b.forget(o.Key.Session)
			if unconfirmed {
				continue
			}
		}
		if !b.withdrawn.HoldBack(o) {
			b.readers.Deliver(o)
		}
	}
	for _, a := range left {
		b.unblock(a)
	}
	return response.Result
}

// follow carries a state machine change of a over to Redis. It reports whether a left its queue
// without a grant.
func (b *Backend) follow(a *acquire, change *api.Change) (left bool) {
	switch change.Kind {
	case api.ChangeGranted:
		a.accepted, a.grant = true, change.Grant
		if a.minHold > 0 {
			a.least = b.now() + a.minHold
		}
		b.grants[change.Grant] = a
	case api.ChangeQueued:
		a.accepted = true
		b.queue(a)
	case api.ChangeLeft:
		b.unqueue(a)
		if change.Reason != api.StatusOK {
			//fault:redis-position-ends-with-waiter skip
			b.bequeath(a)
			b.withdraw(a)
			b.finish(a)
			return true
		}
	case api.ChangeEnded:
		if change.Reason != api.StatusAbandoned { // otherwise the client never saw the grant
			a.keep()
		}
		ended := b.leave(a)
		a.release = confirmation{done: b.returned, ended: ended, expires: time.Duration(b.machine.Now()) + a.session.life}
		b.finish(a)
	case api.ChangeExtended, api.ChangeLine, api.ChangeMessage, api.ChangeStored:
		// The holders and waiters stay the same.
	}
	return false
}
