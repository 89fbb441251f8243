// Package pending tracks commands that are waiting for a response.
//
// A client and a node have the same job: keep a command until the state machine responds, and send
// it again, unchanged, when its destination changes. lockapi/remote does that for the connection to
// a node, and a node does it for the connection to the leader. Both use a [Table]; they differ only
// in when they send.
package pending

import (
	"fmt"
	"iter"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const (
	// sparesMax is how many removed commands a table keeps for reuse: the renewals that a leader
	// batches for 100,000 sessions.
	sparesMax = 8192
	// spareSizeMax is the largest buffer that is reused. Most commands are much smaller.
	spareSizeMax = 256
)

// ErrKeyReused means that a caller used one sequence number for two commands. The state machine
// would end the session, so the second command is not sent.
var ErrKeyReused = fmt.Errorf("%w: another command with the same number is in flight", backend.ErrInvalid)

// A Func receives the response to a command. It is called once, from any goroutine, and must not
// block.
type Func = func(api.Key, api.Result, error)

// A Command is an entry in a Table. It is reused after its removal, so it must only be accessed
// while it is in the table, with the table's mutex held.
type Command[S any] struct {
	Key   api.Key
	Op    api.Op
	Raw   []byte // the encoded command
	State S      // belongs to the table's owner; zero in a new command

	callers    []caller
	prev, next *Command[S]
}

type caller struct {
	id      uint64
	respond Func
}

// Callers returns how many callers are waiting for c.
func (c *Command[S]) Callers() int { return len(c.callers) }

// Bytes returns c.Raw in a form that remains valid after c is removed.
func (c *Command[S]) Bytes() []byte {
	if cap(c.Raw) > spareSizeMax {
		return c.Raw // never reused
	}
	return slices.Clone(c.Raw)
}

// A Ticket identifies one caller of a command. It remains safe to use after the response.
type Ticket struct {
	key api.Key
	id  uint64
}

// A Table holds pending commands by key, in the order in which they were added or moved. Several
// callers can wait for the same command.
//
// The zero value is an empty table. A Table is not safe for concurrent use: its owner's mutex must
// guard it.
type Table[S any] struct {
	byKey       map[api.Key]*Command[S]
	first, last *Command[S]
	spares      []*Command[S]
	lastID      uint64
}

// Len returns the number of commands.
func (t *Table[S]) Len() int { return len(t.byKey) }

// Get returns the command with key k, or nil.
func (t *Table[S]) Get(k api.Key) *Command[S] { return t.byKey[k] }

// All yields the commands in order. The loop body may remove the current command, but no other.
func (t *Table[S]) All() iter.Seq[*Command[S]] {
	return func(yield func(*Command[S]) bool) {
		for c := t.first; c != nil; {
			next := c.next
			if !yield(c) {
				return
			}
			c = next
		}
	}
}

// Add registers a caller for an encoded command, which it copies. If the command is already
// pending, the caller joins it, and Callers is greater than 1. The error is ErrKeyReused.
func (t *Table[S]) Add(k api.Key, op api.Op, raw []byte, respond Func) (*Command[S], Ticket, error) {
	c := t.byKey[k]
	if c == nil {
		c = t.insert(k)
		c.Op, c.Raw = op, append(c.Raw, raw...)
	} else if api.Sum(c.Raw) != api.Sum(raw) {
		return nil, Ticket{}, ErrKeyReused
	}
	t.lastID++
	c.callers = append(c.callers, caller{t.lastID, respond})
	return c, Ticket{k, t.lastID}, nil
}

func (t *Table[S]) insert(k api.Key) (c *Command[S]) {
	if n := len(t.spares); n > 0 {
		c, t.spares = t.spares[n-1], t.spares[:n-1]
	} else {
		c = &Command[S]{}
	}
	if t.byKey == nil {
		t.byKey = make(map[api.Key]*Command[S])
	}
	c.Key, t.byKey[k] = k, c
	t.link(c, t.last, nil)
	return c
}

// Find returns the command that a caller is waiting for. It returns nil if the caller has
// withdrawn, or if its response has been or is about to be delivered.
func (t *Table[S]) Find(ticket Ticket) *Command[S] {
	if c := t.byKey[ticket.key]; c != nil && slices.ContainsFunc(c.callers, ticket.is) {
		return c
	}
	return nil
}

func (t Ticket) is(c caller) bool { return c.id == t.id }

// Withdraw removes a caller from the command that Find returned. The command is removed along with
// its last caller.
func (t *Table[S]) Withdraw(c *Command[S], ticket Ticket) {
	c.callers = slices.DeleteFunc(c.callers, ticket.is)
	if len(c.callers) == 0 {
		t.remove(c)
	}
}

// Complete removes c and adds a response for each of its callers to out.
func (t *Table[S]) Complete(c *Command[S], r *api.Result, err error, out *Responses) {
	for _, caller := range c.callers {
		out.all = append(out.all, response{caller.respond, c.Key, *r, err})
	}
	t.remove(c)
}

func (t *Table[S]) remove(c *Command[S]) {
	delete(t.byKey, c.Key)
	t.unlink(c)
	clear(c.callers)
	*c = Command[S]{Raw: c.Raw[:0], callers: c.callers[:0]}
	if len(t.spares) < sparesMax && cap(c.Raw) <= spareSizeMax {
		t.spares = append(t.spares, c)
	}
}

// MoveToFront makes c the first command.
func (t *Table[S]) MoveToFront(c *Command[S]) {
	t.unlink(c)
	t.link(c, nil, t.first)
}

// MoveToBack makes c the last command.
func (t *Table[S]) MoveToBack(c *Command[S]) {
	t.unlink(c)
	t.link(c, t.last, nil)
}

func (t *Table[S]) link(c, prev, next *Command[S]) {
	c.prev, c.next = prev, next
	*t.after(prev), *t.before(next) = c, c
}

func (t *Table[S]) unlink(c *Command[S]) { *t.after(c.prev), *t.before(c.next) = c.next, c.prev }

// after returns the pointer to the successor of c, or to the first command if c is nil.
func (t *Table[S]) after(c *Command[S]) **Command[S] {
	if c == nil {
		return &t.first
	}
	return &c.next
}

// before returns the pointer to the predecessor of c, or to the last command if c is nil.
func (t *Table[S]) before(c *Command[S]) **Command[S] {
	if c == nil {
		return &t.last
	}
	return &c.prev
}
