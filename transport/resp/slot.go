package resp

import (
	"errors"
	"os"
	"slices"
	"time"

	"github.com/lockd-io/lockd/transport/serving/usage"
)

// A replySlot holds a reply's position in command order.
type replySlot struct {
	size     int // counted in conn.size: the command's size, then the reply's
	reserved int // the part of size reserved for a reply that is not encoded yet
	bytes    []byte
	meter    *usage.Meter // charges a large command until it has a reply
	taker    *call        // the call, if it popped an item for the client
	tracked  []string     // keys whose invalidations must not overtake the reply
	ready    bool
	// subscribes marks the reply to a SUBSCRIBE. No message is pushed before it, because many
	// clients would mistake the message for the reply to another command.
	subscribes bool
}

// expect appends a slot to the reply order. It blocks while too many replies, or too many bytes,
// are pending or unread. If the oldest one belongs to a command that can block forever, expect
// closes the connection instead; otherwise the node would never notice a disconnect.
func (c *conn) expect(a *replySlot) {
	c.mu.Lock()
	for c.isFull() && !c.broken {
		if c.parked {
			c.terminate()
			break
		}
		began := time.Now()
		c.room.Wait()
		c.unread.waited += time.Since(began)
	}
	c.replies = append(c.replies, a)
	c.count(a.size)
	c.mu.Unlock()
}

// send writes a reply once all earlier ones have been written. An empty reply means that the
// command's outcome is unknown, and closes the connection.
func (c *conn) send(a *replySlot, bytes []byte) {
	c.mu.Lock()
	a.meter.Free()
	size := len(bytes)
	if a.taker != nil {
		size += a.taker.size
	}
	c.count(size - a.size)
	a.bytes = bytes
	a.ready = true
	a.size = size
	c.flush()
}

// push sends an out-of-band message. It does not block.
func (c *conn) push(values ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.broken {
		return
	}
	r := reply{version: c.pushes, bytes: c.unsent}
	r.message(values...)
	c.count(len(r.bytes) - len(c.unsent))
	c.unsent = r.bytes
	if len(c.unsent) > unsentMax || len(c.unsent) > unreadStep && c.isFull() {
		c.terminate()
	}
	if !c.writing {
		c.writing = true
		go func() {
			defer c.server.service.Panics.Contain(protocolName, c.abort)
			c.mu.Lock()
			c.flushReady()
		}()
	}
}

// flush writes the ready replies, or leaves them to the goroutine that is already writing. It is
// called with mu held and releases it.
func (c *conn) flush() {
	if c.writing {
		c.mu.Unlock()
		return
	}
	c.writing = true
	c.flushReady()
}

// flushReady writes until nothing more is ready. It is called with writing set and mu held, and
// releases mu.
func (c *conn) flushReady() {
	defer c.mu.Unlock()
	for !c.broken {
		out := c.spare[:0]
		if len(c.unsent) > 0 && !slices.ContainsFunc(c.replies, func(a *replySlot) bool { return a.subscribes }) {
			out, c.unsent = append(out, c.unsent...), nil
		}
		out, tracked := c.takeReady(out)
		if len(out) == 0 {
			break
		}
		c.mu.Unlock()
		for _, name := range tracked {
			c.server.hub.tracking.end(c, name)
		}
		_ = c.net.SetWriteDeadline(time.Now().Add(writeTimeout))
		_, err := c.net.Write(out)
		//fault:failed-reply-hides-exit skip
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) { // the reader might never see the input end
			c.disconnected()
		}
		c.mu.Lock()
		c.sending = 0
		c.count(0)
		c.spare = nil
		if cap(out) <= bufferSize {
			c.spare = out
		}
		if err != nil {
			c.terminate()
		}
	}
	c.writing = false
	c.room.Broadcast()
}

// takeReady appends the next ready replies to out, up to batchSizeMax. It returns a larger reply on
// its own. tracked has their tracked keys.
func (c *conn) takeReady(out []byte) (_ []byte, tracked []string) {
	n, size := 0, len(out)
	for ; n < len(c.replies) && c.replies[n].ready; n++ {
		if len(c.replies[n].bytes) == 0 || c.replies[n].taker != nil && c.ctx.Err() != nil { // see reclaim
			if len(out) == 0 {
				c.terminate()
			}
			break
		}
		next := c.replies[n]
		if len(out) > 0 && len(out)+len(next.bytes) > batchSizeMax {
			break
		}
		size += next.size
		tracked = append(tracked, next.tracked...)
		if len(next.bytes) > batchSizeMax {
			out = next.bytes
			n++
			break
		}
		out = append(out, next.bytes...)
	}
	if n > 0 {
		c.replies = slices.Delete(c.replies, 0, n)
		c.room.Broadcast()
	}
	c.sending = size
	c.count(-size)
	return out, tracked
}

// terminate shuts the connection down and drops later replies. mu must be held.
func (c *conn) terminate() {
	c.broken, c.unsent = true, nil
	c.room.Broadcast()
	c.cancel()
	_ = c.net.SetDeadline(time.Unix(1, 0)) // also interrupts a blocked write
}

// isBroken reports whether the client has disconnected or will get no more replies.
func (c *conn) isBroken() bool { return c.ctx.Err() != nil }
