package etcd

import (
	"github.com/lockd-io/lockd/fsm/api"
)

// etcd stores the queues. Everything else that a Backend promises (exactly-once commands, events,
// deadlines, reentry) comes from a state machine in this process. Before each acquire, the state
// machine's own session acquires the name on behalf of the other processes that are ahead in the
// queue. The state machine therefore grants by its usual rules, in etcd's order.

// applyOwn applies a command of the state machine's own session.
func (b *Backend) applyOwn(c api.Command) api.Result { return b.apply(nil, b.machine.Number(c)) }

// apply applies an entry with at most one command and delivers its events. a is the command's
// acquire, if any. It rejects the commands of a lost session, so that it expires. b.mu is held.
func (b *Backend) apply(a *acquire, command ...api.Command) api.Result {
	for i := range command {
		//fault:etcd-renews-lost-session false
		if s := b.sessions[command[i].Session]; s != nil && s.over {
			return api.Result{Status: api.StatusSessionGone}
		}
	}
	response, events := b.machine.Apply(command...)
	b.follow(a)
	for i := range events {
		o := &events[i]
		if o.Kind != api.OutcomeEnded || !b.retire(o) {
			b.publish(o)
		}
	}
	return response.Result
}

// expire applies an empty entry when a deadline is due. b.mu is held.
func (b *Backend) expire() {
	b.apply(nil)
	b.flush()
}
