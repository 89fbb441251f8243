package access

import (
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// Redact returns r without the names that the client cannot read, or their holders. A deadlock
// cycle can include other clients' locks.
func (c *Caller) Redact(r api.Result) api.Result {
	if r.Status == api.StatusDeadlock {
		links, _ := r.Cycle()
		c.hide(links)
		r.SetCycle(links)
	}
	return r
}

// RedactLocks redacts the wait chains of locks whose own names the client may read. The prefix
// locks above them remain: a client that is locked out needs to know who to ask.
func (c *Caller) RedactLocks(all []api.LockView) {
	for i := range all {
		l := &all[i]
		c.hide(l.WaitChain)
		l.Overlaps = slices.DeleteFunc(l.Overlaps, func(o api.LockView) bool {
			return api.IsBelow(o.Name, l.Name) && !c.May(Read, o.Name)
		})
	}
}

func (c *Caller) hide(links []api.Link) {
	for i := range links {
		if l := &links[i]; !c.May(Read, l.Name) {
			*l = api.Link{Waits: l.Waits}
		}
	}
}
