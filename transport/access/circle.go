package access

import "github.com/lockd-io/lockd/fsm"

// Shown returns an answer without the names that the client may not read, and who holds them: a deadlock can go through locks of others.
func (c *Caller) Shown(r fsm.Result) fsm.Result {
	if r.Status == fsm.StatusDeadlock {
		links, _ := fsm.DecodeLinks(r.Body)
		c.hide(links)
		r.Body = fsm.EncodeLinks(links)
	}
	return r
}

// ShownLocks does the same for locks, whose names the client may read.
func (c *Caller) ShownLocks(all []fsm.LockView) {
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
