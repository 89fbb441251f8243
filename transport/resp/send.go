package resp

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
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

// Unread replies stay in the node's memory. A reply is therefore charged from the moment it exists,
// before anything is committed, until it is written. If it exceeds replySizeMax or the identity's
// quota, the command fails and has no effect.

// chargeTo sets the account for the connection's replies. Pass nil when the connection closes.
func (c *conn) chargeTo(account *usage.Account) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.account == account {
		return
	}
	if c.account != nil {
		c.account.Free(usage.UnreadBytes, c.counted)
	}
	c.account, c.counted = account, 0
	if account != nil {
		c.count(0)
	}
}

// count adds to the connection's unread bytes. mu must be held.
func (c *conn) count(more int) {
	c.size += more
	if counted := (c.size + c.sending + c.kept) / unreadStep * unreadStep; counted != c.counted && c.account != nil {
		c.account.Add(usage.UnreadBytes, counted-c.counted)
		c.counted = counted
	}
}

// retain charges for state that the connection keeps between commands. part is the counter for its
// subscriptions or its transaction. If the identity's quota is exhausted, retain replies with an
// error and returns false.
func (x *call) retain(part *int, more int) bool {
	c := x.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.kept+more >= unreadStep {
		if err := c.account.Check(usage.UnreadBytes, usage.Ordinary); err != nil {
			x.fail("LOCKD " + err.Error())
			return false
		}
	}
	*part += more
	c.kept += more
	c.count(0)
	return true
}

// forget undoes retain.
func (c *conn) forget(part *int, size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	*part -= size
	c.kept -= size
	c.count(0)
}

// transferCharge moves a part's charge to the command that now needs it, until its reply is sent.
func (c *conn) transferCharge(slot *replySlot, part *int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	slot.size += *part
	c.kept -= *part
	c.count(*part)
	*part = 0
}

// isFull reports whether the client must read replies before the node accepts more commands. mu
// must be held.
func (c *conn) isFull() bool {
	return len(c.replies) >= pipelineMax || c.size > unsentMax ||
		c.size >= unreadStep && c.account.Check(usage.UnreadBytes, usage.Ordinary) != nil
}

var errTooLarge = data.Error(fmt.Sprintf("LOCKD the reply would exceed %d bytes: ask for fewer keys at a time",
	replySizeMax))

// run runs a command from package data and charges for its reply.
func (a *attempt) run(args ...string) (reply any, err error) {
	if reply, err = a.tx.Run(args...); err == nil {
		err = a.charge(replySize(reply))
	}
	return reply, err
}

// charge adds to the size of the attempt's replies. After an error, the attempt must abort.
func (a *attempt) charge(size int) error {
	a.replyBytes += size
	switch {
	case a.replyBytes > replySizeMax:
		return errTooLarge
	case a.replyBytes <= smallReply:
		return nil
	}
	return a.conn.reserve(a.slot, a.replyBytes)
}

// reserve sets the size reserved for a command's reply. On error (a *usage.Excess), nothing
// changes. Only a connection's next reply can use the whole quota, because later ones wait for it.
func (c *conn) reserve(slot *replySlot, size int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	more := size - slot.reserved
	c.count(more)
	if more > 0 && c.counted > 0 {
		rank := usage.Ordinary
		if len(c.replies) > 0 && c.replies[0] == slot {
			rank = usage.Urgent
		}
		if err := c.account.Check(usage.UnreadBytes, rank); err != nil {
			c.count(-more)
			return err
		}
	}
	slot.size += more
	slot.reserved = size
	return nil
}

// replySize estimates the encoded size of a reply.
func replySize(v any) int {
	size := replyOverhead
	switch v := data.InRESP2(v).(type) {
	case string:
		size += len(v)
	case data.Status:
		size += len(v)
	case data.Error:
		size += len(v)
	case encoded:
		size += len(v)
	case []any:
		for _, item := range v {
			size += replySize(item)
		}
	}
	return size
}
