package etcd

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// When the state machine ends a hold, it grants the name to the next local waiter, unless another
// process is ahead. Tokens for such waiters are therefore drawn in advance.

// grantsAfter returns how many holds a command other than an acquire may start. b.mu is held.
func (b *Backend) grantsAfter(c *api.Command) (sum int) {
	var a *acquire
	switch c.Op {
	case api.OpRelease:
		a = b.grants[c.Grant]
	case api.OpAbandon:
		a = b.acquires[acquireID{c.Session, c.Target}]
	case api.OpClose:
		for of, n := range b.names {
			if len(n.waits) > 0 && slices.Contains(b.machine.State.Users(of), c.Session) {
				sum += n.nextGrants()
			}
		}
	default: // no other command frees a lock here
	}
	if a != nil {
		for _, w := range a.command.Specs {
			sum += b.nameOf(w.Name).nextGrants()
		}
	}
	return sum
}

// nextGrants returns how many holds may start when the name is released.
func (n *name) nextGrants() (sum int) {
	free := api.Permits(0)
	for i, a := range n.waits {
		c := &a.keyFor(n.of).content
		if i == 0 {
			free = c.Limit
		} else if c.Mode == api.Exclusive || c.Permits > free {
			break
		}
		sum += len(a.keys)
		if c.Mode == api.Exclusive {
			break
		}
		free -= min(free, c.Permits)
	}
	return sum
}
