package resp

import (
	"fmt"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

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
