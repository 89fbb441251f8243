package resp

import (
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/transport/resp/data"
)

// A taken is a lock that a command acquired.
type taken struct {
	name, value string
	token       fsm.Token
	until       fsm.Instant // expiry, or 0 for none
}

// A taker records what a command acquired or popped for its client. It belongs to the reply:
// whenever the reply is dropped, everything is rolled back.
type taker struct {
	acquired []taken
	lock     [1]taken // backing array for the first lock
	reply    any      // the argument for undo
	size     int      // the call's size; it stays in memory until the reply is written
}

// takes records what the reply hands to the client.
func (x *call) takes(reply any) {
	if _, failed := reply.(data.Error); failed || reply == nil {
		x.undo = nil
	}
	if len(x.acquired) == 0 && x.undo == nil {
		return
	}
	x.taker.reply, x.size = reply, x.slot.size
	for _, t := range x.acquired {
		x.size += len(t.value)
	}
	x.slot.taker = x
}

// reclaim rolls back the commands whose replies will never be sent because the client has
// disconnected. It leaves replies that were already written, since they might have arrived.
func (c *conn) reclaim() {
	if c.ctx.Err() == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range c.replies {
		if a.ready && a.taker != nil { // until it is ready, the command's goroutine owns the slot
			x := a.taker
			a.taker, a.bytes = nil, nil // the client might have only half-closed, and still be reading
			c.running.Add(1)
			c.server.workers.Go(x.rollBack)
		}
	}
}

// rollBack releases the locks acquired for a disconnected client. No process will learn that it
// holds them, and many clients do not check, so a retry would find the lock taken until it expires.
// Waiters are notified as the client would have notified them. Items pushed to a new list stay
// there for other clients; popped items are pushed back.
//
// The client might have retried over another connection, found its own value, and continued as the
// holder. The release therefore has no effect if the lock's expiry has changed, or once the command
// itself has expired, because by then the client might have timed out (S28).
func (x *call) rollBack() {
	defer x.conn.running.Done()
	defer x.conn.server.service.Panics.Contain(protocolName, nil)
	if x.undo != nil {
		again := &call{conn: x.conn, who: x.who, database: x.database, args: x.args, names: x.names, slot: new(replySlot)}
		again.renew()
		again.transact(false, x.undo(x.taker.reply))
	}
	for _, t := range x.acquired { // other clients might have changed some of the keys
		writes := []fsm.Write{{Name: t.name, Kind: fsm.WriteDelete, Token: t.token, Timed: true, Until: t.until}}
		for channel, text := range releases(t.name, t.value) {
			writes = append(writes, fsm.Write{Name: channel, Kind: fsm.WriteMessage, Value: text})
		}
		_, _ = x.conn.server.write(x.ctx, x.identity(), writes, x.expires, false)
	}
}
