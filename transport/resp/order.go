package resp

import (
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// A connection's commands take effect in the order in which it sent them, whatever their keys.
// Nothing weaker is safe, because a node cannot tell data from locks: a holder might pipeline any
// write with any other as its release, such as a DEL, a push or a script.
//
// So only a connection's first unfinished command has a goroutine. It takes later ones along into
// its commit (group.go).

// begin appends a command to the connection's unfinished ones, and reports whether it is the first.
// Otherwise end will start it.
func (c *conn) begin(x *call) (first bool) {
	c.running.Add(1)
	c.mu.Lock()
	defer c.mu.Unlock()
	if x.waits {
		c.waiting++
	}
	c.calls = append(c.calls, x)
	if len(c.calls) > 1 {
		x.leave() // an earlier command might be waiting for this identity's semaphore
	}
	return len(c.calls) == 1
}

// end removes the first n commands, which have finished, and starts the next one. If abandon is
// set, no later command runs.
func (c *conn) end(n int, abandon bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	//fault:release-follows-unknown-write false
	if abandon {
		c.abandoned = true
	}
	if c.calls[0].waits { // possibly for hours
		c.waiting--
		c.resumed = c.server.commandContext(time.Now())
	}
	c.calls = slices.Delete(c.calls, 0, n)
	if len(c.calls) > 0 {
		c.server.workers.Go(c.calls[0].runNext)
	} else if cap(c.calls) > idleCallsMax {
		c.calls = nil
	}
}

// runNext runs a command that has waited for the earlier ones of its connection.
func (x *call) runNext() {
	c := x.conn
	defer c.server.service.Panics.Contain(protocolName, c.abort)
	if !x.resume() {
		defer c.running.Done()
		c.end(1, true)
		c.send(x.slot, nil)
		return
	}
	x.runs = &c.server.service.Usage.Of(x.identity()).Running
	x.runs.Enter()
	x.startGroup()
}

// startGroup runs the connection's first command, with those that have arrived behind it.
func (x *call) startGroup() {
	defer x.conn.server.service.Panics.Contain(protocolName, x.conn.abort)
	x.conn.server.enqueue(x.conn.nextGroup())
	if x.mayBatch() {
		x.conn.server.gather(x)
	} else {
		x.run()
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
	case x.expires != 0 && !c.isBroken() && c.input != inputHalfClosed && !c.isFull() && c.readWindow.has(time.Now()):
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
