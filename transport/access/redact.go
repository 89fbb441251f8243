package access

import "github.com/lockd-io/lockd/fsm"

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

// RedactLocks redacts the wait chains of locks whose own names the client may read.
func (c *Caller) RedactLocks(all []fsm.LockView) {
	for i := range all {
		c.hide(all[i].WaitChain)
	}
}

func (c *Caller) hide(links []fsm.Link) {
	for i := range links {
		if l := &links[i]; !c.May(Read, l.Name) {
			*l = fsm.Link{Waits: l.Waits}
		}
	}
}
