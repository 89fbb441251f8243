package resp

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// A connection's commands on the same key take effect in order. Commands on different keys run
// concurrently, so that a pipeline needs few log entries. Two kinds of command act as barriers and
// start a stage: one with unknown keys, which might depend on any earlier command, and a blocking
// one, which can wait forever and would hold up the replies to any later commands that ran.

// A stage is a barrier command and the commands up to the next barrier. They all wait for the
// barrier, which waits for the whole previous stage.
type stage struct {
	first   *call         // nil once it has finished
	running int           // number of unfinished commands
	done    chan struct{} // closed when all have finished; nil if no command waits for that
}

// begin registers a command, which must take effect after the earlier commands that it might depend
// on. It enters its key queues now if those commands have too; otherwise it waits for them to
// finish.
func (c *conn) begin(x *call) {
	c.running.Add(1)
	c.mu.Lock()
	defer c.mu.Unlock()
	if x.waits {
		c.waiting++
	}
	x.ordered = x.ordered || x.waits || len(x.names) == 0
	if x.ordered {
		if c.stage.running > 0 {
			c.stage.done = make(chan struct{})
			x.before = append(x.before, c.stage.done)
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
		x.entry = newEntry(x, x.readOnly, x.do)
		c.server.queue.add(x.entry, x.names)
	}
	for _, name := range x.names {
		if last := c.last[name]; !x.queued && last != nil && last != x {
			x.before = append(x.before, last.end())
		}
		c.last[name] = x
	}
}

// tooLate is the expiry of a command that must not write. No machine time precedes it.
const tooLate = api.Instant(1)

// resume is called after a command has waited for earlier commands of its connection. It reports
// whether the command can run.
//
// If the client is still connected, the command counts as newly arrived, so a renewal behind a slow
// script still takes effect. The node would know of a disconnect, because it reads EOF as promptly
// as a new command. After a network failure, however, it cannot know that the client has moved to
// another connection. A command older than commandMax therefore writes nothing (S28).
func (x *call) resume() bool {
	c := x.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	late := x.ctx.Err() != nil
	switch {
	case c.abandoned:
		return false
	case late && !x.waits: // a blocking command never pops for a disconnected client
		x.expires = tooLate
	case x.expires == tooLate: // it was read after a pause, so its age is unknown
	case x.expires != 0 && !c.isBroken() && !c.finished && !c.isFull() && c.readWindow.has(time.Now()):
		renewed := c.server.service.Expiry(c.ctx)
		if !x.waits {
			renewed = min(renewed, x.expires.Add(postponeMax-x.postponed))
			x.postponed += max(renewed.Sub(x.expires), 0)
		}
		x.expires = max(x.expires, renewed)
	}
	if c.resumed != nil && (late || x.readOnly || x.waits) {
		until, _ := x.ctx.Deadline()
		if later, _ := c.resumed.Deadline(); later.After(until) {
			x.ctx = c.resumed
		}
	}
	return true
}

// resumeNext is called when a blocking command finishes, possibly after hours. All later commands
// have waited for it, and none of them runs if the client has disconnected.
func (c *conn) resumeNext(connected bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.resumed, c.abandoned = c.server.commandContext(time.Now()), !connected
}

// end returns a channel that is closed when the call finishes. conn.mu must be held.
func (x *call) end() chan struct{} {
	if x.done == nil {
		x.done = make(chan struct{})
	}
	return x.done
}

// entersNow reports whether a command can enter its key queues before the connection's earlier
// commands finish. A lone single-key read needs no queue, and a blocking command must not hold up
// the write that it waits for. mu must be held.
func (c *conn) entersNow(x *call) bool {
	first := true
	for _, name := range x.names {
		if last := c.last[name]; last != nil && last != x {
			first = false
			if !last.queued {
				return false
			}
		}
	}
	return len(x.names) > 0 && !x.waits && !x.tracks && c.scripts.MayQueue() && c.queued < queuedMax &&
		(!first || !x.readsOne()) && len(x.queueNames()) == len(x.names)
}

// mayRequeue reports whether a command can leave its key queues and reenter them, which requires
// that no later command of the connection is queued there.
func (c *conn) mayRequeue(x *call) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !x.queued {
		return true // later commands wait for it to finish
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

// stepAside records that a command leaves its key queues. Later commands must take effect after it:
// those already queued leave too when they reach the front, and new ones wait for it to finish.
// stepAside returns false if the command itself leaves only to wait for an earlier one.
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

// behind checks whether an earlier command on one of x's keys has left the queues that ordered x
// after it. If so, it returns a channel that is closed when that command finishes; otherwise nil.
func (c *conn) behind(x *call) <-chan struct{} {
	if c.asides.Load() == 0 {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, earlier := range c.aside { // in queue order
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
	x.stage.running--
	if x.stage.running == 0 && x.stage.done != nil {
		close(x.stage.done)
	}
	if x.done != nil {
		close(x.done)
	}
	c.mu.Unlock()
	c.running.Done()
}
