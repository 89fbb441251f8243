package access

import (
	"slices"

	"github.com/lockd-io/lockd/fsm"
)

// Redact returns r without the names that the client cannot read, or their holders. A deadlock
// cycle can include other clients' locks.
func (c *Caller) Redact(r fsm.Result) fsm.Result {
	if r.Status == fsm.StatusDeadlock {
		links, _ := fsm.DecodeLinks(r.Body)
		c.hide(links)
		r.Body = fsm.EncodeLinks(links)
	}
	return r
}

// RedactLocks redacts the wait chains of locks whose own names the client may read. The prefix
// locks above them remain: a client that is locked out needs to know who to ask.
func (c *Caller) RedactLocks(all []fsm.LockView) {
	for i := range all {
		l := &all[i]
		c.hide(l.WaitChain)
		l.Overlaps = slices.DeleteFunc(l.Overlaps, func(o fsm.LockView) bool {
			return fsm.IsBelow(o.Name, l.Name) && !c.May(Read, o.Name)
		})
	}
}

// RedactJobs removes the locks that the client cannot read from jobs that it can.
func (c *Caller) RedactJobs(all []fsm.JobView) {
	for i := range all {
		if j := *all[i].Job; j.Lock != "" && !c.May(Read, j.Lock) {
			j.Lock = ""
			all[i] = fsm.JobView{Job: &j}
		}
	}
}

func (c *Caller) hide(links []fsm.Link) {
	for i := range links {
		if l := &links[i]; !c.May(Read, l.Name) {
			*l = fsm.Link{Waits: l.Waits}
		}
	}
}
