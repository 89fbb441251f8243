package resp

import "github.com/lockd-io/lockd/transport/resp/internal/data"

// A taker records what a blocking command popped for its client. It belongs to the reply: whenever
// the reply is dropped, the item is pushed back.
//
// A lock is not released in that case, and neither does Redis release it. Its client can find its
// own value with a GET through another node and continue as the holder, unknown to this node.
type taker struct {
	reply any // the argument for undo
	size  int // the call's size; it stays in memory until the reply is written
}

// takes records what the reply hands to the client.
func (x *call) takes(reply any) {
	if _, failed := reply.(data.Error); failed || isNull(reply) || x.undo == nil {
		return
	}
	x.taker.reply, x.size = reply, x.slot.size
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

// rollBack pushes back the item that was popped for a disconnected client.
func (x *call) rollBack() {
	defer x.conn.running.Done()
	defer x.conn.server.service.Panics.Contain(protocolName, nil)
	again := &call{
		conn: x.conn, who: x.who, database: x.database, args: x.args, names: x.names, slot: new(replySlot), undoes: true,
	}
	again.renew()
	again.transact(false, x.undo(x.taker.reply))
}
