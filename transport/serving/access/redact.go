package access

import (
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
	//fault:blocker-needs-no-right false
	if b, ok := r.Blocker(); ok && !c.May(Read, b.Name) {
		r.DropBlocker()
	}
	return r
}

// RedactLocks redacts the wait chains of locks whose own names the client may read.
func (c *Caller) RedactLocks(all []api.LockView) {
	for i := range all {
		c.hide(all[i].WaitChain)
	}
}

func (c *Caller) hide(links []api.Link) {
	for i := range links {
		if l := &links[i]; !c.May(Read, l.Name) {
			*l = api.Link{Waits: l.Waits}
		}
	}
}
