package resp

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm"
)

// Commands of a connection for the same key take effect in their order. Those for different keys
// run at the same time, so that a pipeline needs few entries of the log. A command whose keys are
// not known could depend on any earlier one, and one that waits for a change can wait forever: what
// comes after it must not run before, because its client could not get the reply. Both begin a
// stage.

// A stage is a command that runs alone, and those after it until the next one of this kind. All of
// them wait for the first one, which has waited for all of the stage before.
type stage struct {
	first   *call         // nil once it has ended
	running int           // commands that have not ended
	over    chan struct{} // closed when all have ended; nil if no command waits for that
}

// begin notes that a command runs. It must have its effect after the earlier ones that it could
// depend on. So it enters the queues of its keys now, if they have done so, too; otherwise they
// have to end first.
func (c *conn) begin(x *call) {
	c.running.Add(1)
	c.mu.Lock()
	defer c.mu.Unlock()
	if x.waits {
		c.waiting++
	}
	if x.ordered = x.ordered || x.waits || len(x.names) == 0; x.ordered {
		if c.stage.running > 0 {
			c.stage.over = make(chan struct{})
			x.before = append(x.before, c.stage.over)
		}
		c.stage = &stage{first: x}
	} else if first := c.stage.first; first != nil {
		x.before = append(x.before, first.end())
	}
	x.stage = c.stage
	x.stage.running++
	if len(x.before) == 0 && c.entersNow(x) {
		x.queued = true
		c.queued++
		x.entry = newEntry(x, x.looks, x.do)
		c.server.queue.add(x.entry, x.names)
	}
	for _, name := range x.names {
		if last := c.last[name]; !x.queued && last != nil && last != x {
			x.before = append(x.before, last.end())
		}
		c.last[name] = x
	}
}

// tooLate is the expiry of a command that must not write: no machine time is before it.
const tooLate = fsm.Instant(1)

// resume is called when a command has waited for earlier ones of its connection. It returns false
// if the command must not run.
//
// The command is as new as one that arrives now if its client has not disconnected: the node would
// know that, because it reads the end of a connection as soon as it reads a new command. So a
// renewal behind a slow script has its effect. But if the network has failed, the node cannot know
// that the client uses another one by now. So nothing is written for a command that is older than
// commandMax (S28).
func (x *call) resume() bool {
	c := x.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	late := x.ctx.Err() != nil
	switch {
	case c.abandoned:
		return false
	case late && !x.waits: // a command that waits takes nothing for a client that has disconnected
		x.expires = tooLate
	case x.expires == tooLate: // the node has read it after a pause, so it can be of any age
	case x.expires != 0 && !c.isBroken() && !c.finished && !c.isFull() && c.attention.has(time.Now()):
		renewed := c.server.service.Expiry(c.ctx)
		if !x.waits {
			renewed = min(renewed, x.expires.Add(postponeMax))
		}
		x.expires = max(x.expires, renewed)
	}
	if c.resumed != nil && (late || x.looks || x.waits) {
		until, _ := x.ctx.Deadline()
		if later, _ := c.resumed.Deadline(); later.After(until) {
			x.ctx = c.resumed
		}
	}
	return true
}

// resumeNext is called when a command has ended that waited for a change, perhaps for hours. All
// later ones have waited for it. If the client has disconnected, none of them runs.
func (c *conn) resumeNext(connected bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.resumed, c.abandoned = c.server.patience(), !connected
}

// end returns a channel that is closed when the call has ended. conn.mu is held.
func (x *call) end() chan struct{} {
	if x.over == nil {
		x.over = make(chan struct{})
	}
	return x.over
}

// entersNow reports whether a command can enter the queues of its keys before earlier ones of the
// connection have ended. A single command that reads one key needs no queue, and one that waits for
// a change must not keep others from making it. mu is held.
func (c *conn) entersNow(x *call) bool {
	first := true
	for _, name := range x.names {
		if last := c.last[name]; last != nil && last != x {
			if first = false; !last.queued {
				return false
			}
		}
	}
	return len(x.names) > 0 && !x.waits && !x.tracks && c.scripts.KeepsPlace() && c.queued < queuedMax && (!first || !x.readsOne()) && len(x.queueNames()) == len(x.names)
}

// mayRequeue reports whether a command can leave the queues of its keys and enter them again: no
// later one of the connection is there.
func (c *conn) mayRequeue(x *call) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !x.queued {
		return true // later ones wait for its end
	}
	for _, name := range x.names {
		if c.last[name] != x {
			return false
		}
	}
	x.queued = false
	c.queued--
	return true
}

// stepAside has a command leave the queues of its keys. Later ones that are there must do the same when it is
// their turn, because they have to take effect after it. Those that have not come yet wait for its end. It
// returns false if the command has left because it must wait for another one.
func (c *conn) stepAside(x *call) (first bool) {
	first = c.behind(x) == nil
	c.mu.Lock()
	defer c.mu.Unlock()
	if x.queued {
		x.queued = false
		c.queued--
		c.aside = append(c.aside, x)
		c.asides.Add(1)
	}
	return first
}

// behind returns a channel that is closed when an earlier command for one of the same keys has ended, if that
// one has left the queues in which x relies on it. Otherwise it is nil.
func (c *conn) behind(x *call) <-chan struct{} {
	if c.asides.Load() == 0 {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, earlier := range c.aside { // in the order of the queues
		if earlier == x {
			return nil
		}
		if slices.ContainsFunc(x.names, func(name string) bool { return slices.Contains(earlier.names, name) }) {
			return earlier.end()
		}
	}
	return nil
}

func (c *conn) end(x *call) {
	c.mu.Lock()
	if i := slices.Index(c.aside, x); i >= 0 {
		c.aside = slices.Delete(c.aside, i, i+1)
		c.asides.Add(-1)
	}
	if x.queued {
		c.queued--
	}
	if x.waits {
		c.waiting--
	}
	for _, name := range x.names {
		if c.last[name] == x {
			delete(c.last, name)
		}
	}
	if x.stage.first == x {
		x.stage.first = nil
	}
	if x.stage.running--; x.stage.running == 0 && x.stage.over != nil {
		close(x.stage.over)
	}
	if x.over != nil {
		close(x.over)
	}
	c.mu.Unlock()
	c.running.Done()
}
