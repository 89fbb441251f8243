package resp

import (
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// Redis hands a pushed item to the oldest blocked pop before it runs another command. Here the pop
// must fetch the item, and in a race the leader's clients would always win. So all nodes learn from
// the log which pops are blocked on a list, and in which order (pop_table.go, ticket.go):
//
//   - A blocking pop takes an item only if enough are left for the pops ahead of it.
//   - Any other command that finds items in the list, except a push, waits until those pops have
//     been served. Otherwise a poller would take the items, or a DEL would discard them.
//
// A node that misses a turn or stops sending heartbeats is evicted: its pops leave all queues. If
// the node is alive, it announces them again.
//
// The order decides only who tries. Every pop is still a conditional write, so if nodes disagree
// about the order, they lose fairness, but no item.

const (
	// turnTime is how long the first pop in a queue can leave an item in its list before its node
	// is evicted. It exceeds fsm.ReservationTime, for which a healthy node might have to wait,
	// and is less than the second after which python-redis-lock's signal expires.
	turnTime = 500 * time.Millisecond
	// yieldMax limits a command's wait for blocked pops, so that it does not become overdue.
	yieldMax = promptTime
	// owedTTLMin is the shortest TTL of a list with blocked pops. It outlasts a missed turn.
	owedTTLMin = 2 * turnTime
)

// pushedChannel carries an empty message in each commit that creates a list. The leader reports a
// commit with a message to all nodes immediately. Idle ones would learn of it after up to 100 ms.
const pushedChannel = "__redis__:pushed"

// A turnTaker is a call's part in those rules.
type turnTaker struct {
	moves  bool   // it is a blocking pop whose second key is the destination
	ticket string // a blocked pop's ID in the pop queues

	yieldsOn    string    // the list at which its last attempt stopped, if any
	yieldsTo    uint64    // it waits only for the positions up to this one; 0 until it first waits
	yieldsUntil time.Time // zero until it first waits
}

// hasTurn reports whether the call, a blocking pop, may take an item from a list.
func (x *call) hasTurn(list *seenKey) bool {
	return x.conn.server.pops.isWithin(list.name, x.ticket, data.LengthOf(list.Value))
}

// mayPop reports whether a pop may try a key. Between MULTI and EXEC it does not block, and yields
// like any other command.
func (a *attempt) mayPop(key string) (bool, error) {
	if !a.waits {
		return true, nil
	}
	k, err := a.find(a.tx.Prefix + key)
	if err != nil || !data.IsList(k.Value) || a.hasTurn(k) {
		return true, nil // the pop reports the error
	}
	return false, a.tx.Touch(key) // only a write that names the key ends its reservation
}

// isPush reports whether the call only adds items, and so takes nothing from blocked pops. It
// does not wait for them, or a semaphore's releases would take turns with its acquires.
func (x *call) isPush() bool {
	return strings.EqualFold(x.args[0], "lpush") || strings.EqualFold(x.args[0], "rpush")
}

// keepOwedLists lengthens the TTL of each list that could expire before a blocked pop has its item.
func (a *attempt) keepOwedLists() {
	for i := range a.changes {
		c := &a.changes[i]
		isOwed := data.IsList(c.Value) && a.conn.server.pops.has(c.Name) // so any push starts the table
		if isOwed && c.TTL != 0 {
			c.TTL = max(c.TTL, owedTTLMin)
		}
	}
}

// mayYield reports whether blocked pops, if there are any, come before the call at a key.
func (x *call) mayYield(k *seenKey) bool {
	return data.IsList(k.Value) && !x.waits && !x.undoes && !x.isPush()
}

// mustYield reports whether the call has to wait until blocked pops have taken a key's items.
func (x *call) mustYield(k *seenKey) bool {
	if !x.mayYield(k) {
		return false
	}
	first, _ := x.conn.server.pops.first(k.name)
	return first != 0 && (x.yieldsUntil.IsZero() || first <= x.yieldsTo && time.Now().Before(x.yieldsUntil))
}

// yield waits for the pops that have stopped the entry's last attempt. The entry must have left the
// key queues, which they need.
func (e *entry) yield() {
	s, name := e.conn.server, e.yieldsOn
	if e.yieldsUntil.IsZero() {
		_, e.yieldsTo = s.pops.first(name)
		e.yieldsUntil = time.Now().Add(yieldMax)
	}
	if e.tries > 1 { // this node might have reserved the next write, and then no pop could commit
		e.yieldsTo = 0
	}
	e.leave()
	for waits := true; waits; {
		changed, forget := s.hub.waiters.wait([]string{name}, nil)
		k := s.localKey(name)
		waits = e.mustYield(&k) && wait.For(s.work, changed, pollInterval)
		forget()
	}
}
