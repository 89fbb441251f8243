package leader

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const (
	// inboxBytesMax limits the bytes of commands in an inbox. Beyond it the leader refuses
	// commands, and their senders retry later.
	inboxBytesMax = 64 << 20
	// inboxKeepMax is the size of the largest buffer that is reused.
	inboxKeepMax = 1 << 20
	// Renewals are delayed for batching by TTL/batchDelayParts, up to batchDelayMax. No other
	// command is delayed.
	batchDelayMax   = 250 * time.Millisecond
	batchDelayParts = 20
	// delayedMax renewals fill a batch. Thousands would exceed an entry's step budget, and take the
	// slower path through the queues.
	delayedMax = 1024
)

// An item is one encoded command in an inbox.
type item struct {
	end     int    // end offset in the buffer
	origin  origin // the sending node; nil for this node
	session api.SessionID
	sum     uint32 // api.Sum; 0 for local commands
	read    bool
}

// An origin is the stream to another node that sent commands.
type origin interface {
	// Return queues an outcome for the node, and Flush sends the queue. sum is the command's
	// checksum (0 for an event) and at is the entry's index. Return reports whether the stream is
	// still open.
	Return(o *api.Outcome, sum uint32, at api.Index) bool
	Flush()
}

// A batch is a sequence of commands in arrival order, stored contiguously so that a single copy
// moves them into an entry.
type batch struct {
	raw   []byte
	items []item
}

// add appends the items of another batch.
func (b *batch) add(of *batch) {
	shift := len(b.raw)
	b.raw = append(b.raw, of.raw...)
	for _, it := range of.items {
		it.end += shift
		b.items = append(b.items, it)
	}
}

func (b *batch) reset() {
	if cap(b.raw) > inboxKeepMax {
		*b = batch{}
		return
	}
	clear(b.items) // so that origins can be freed
	b.raw, b.items = b.raw[:0], b.items[:0]
}

// An inbox holds the commands waiting for the leader's next entry. Any goroutine may add commands;
// the proposer takes them.
type inbox struct {
	mu     sync.Mutex // guards the fields below; never held across I/O
	batch  batch
	urgent bool          // it holds a command that must not be delayed
	due    time.Duration // when its renewals must be proposed; valid if not urgent
	least  int           // the proposer's current minimum batch size
	closed bool

	wake chan struct{} // capacity 1; wakes the proposer
	Options
}

func newInbox(o Options) *inbox {
	o.InboxBytes = cmp.Or(o.InboxBytes, inboxBytesMax)
	return &inbox{wake: make(chan struct{}, 1), Options: o}
}

// Put implements forward.Sender for local commands.
func (b *inbox) Put(op api.Op, session api.SessionID, raw []byte) bool {
	return b.PutAll(nil, []fsm.Encoded{{Raw: raw, Op: op, Session: session}})
}

// PutAll adds one frame's commands atomically. It adds none and returns false if the inbox is full
// or leadership is lost. While the cluster is forming, it adds only the commands needed for that,
// which are idempotent, and returns false if there are others, so that the whole frame is resent.
func (b *inbox) PutAll(from origin, commands []fsm.Encoded) bool {
	accepted := commands
	if b.Forming() {
		accepted = slices.DeleteFunc(slices.Clone(commands), func(c fsm.Encoded) bool { return !c.Op.AllowedInGracePeriod() })
	}
	if len(accepted) == 0 {
		return len(commands) == 0
	}
	size, delay := 0, batchDelayMax // how long they may be delayed for batching
	for i := range accepted {
		c := &accepted[i]
		size += len(c.Raw)
		if c.Op != api.OpRenew {
			delay = 0
		} else if delay > 0 {
			delay = min(delay, b.Machine.TTL(c.Session)/batchDelayParts)
		}
	}
	b.mu.Lock()
	if full := len(b.batch.raw)+size > b.InboxBytes; full || b.closed {
		b.mu.Unlock()
		if full {
			b.OnFull()
		}
		return false
	}
	sooner, before := b.scheduleLocked(delay), len(b.batch.items)
	for i := range accepted {
		c := &accepted[i]
		b.batch.raw = append(b.batch.raw, c.Raw...)
		b.batch.items = append(b.batch.items, item{
			end: len(b.batch.raw), origin: from, session: c.Session, sum: c.Sum, read: c.Op == api.OpRead,
		})
	}
	wake := len(b.batch.items) >= b.least && (sooner || before < b.least)
	b.mu.Unlock()
	if wake {
		wait.Wake(b.wake)
	}
	return len(accepted) == len(commands)
}

// scheduleLocked updates the next batch's deadline and reports whether the proposer must be woken.
func (b *inbox) scheduleLocked(wait time.Duration) bool {
	if b.urgent {
		return false
	}
	if wait <= 0 || len(b.batch.items) >= delayedMax {
		b.urgent = true
		return true
	}
	due := b.Now() + wait
	if len(b.batch.items) > 0 && due >= b.due {
		return false
	}
	b.due = due
	return true
}

// take swaps the inbox's contents with the empty batch to, if they are due and there are at least
// least commands. Otherwise again is when to retry; 0 means when woken.
func (b *inbox) take(to *batch, least int) (taken bool, again time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.least = least
	if len(b.batch.items) == 0 || len(b.batch.items) < least {
		return false, 0
	}
	if !b.urgent && b.Now() < b.due {
		return false, b.due
	}
	*to, b.batch = b.batch, *to
	b.urgent = false
	return true, 0
}

// Full returns an OverloadError if there is no room for a command of maximum size, and nil
// otherwise.
func (b *inbox) Full() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed || len(b.batch.raw) <= b.InboxBytes-api.EntrySizeMax {
		return nil
	}
	return backend.Overloaded("bytes waiting to be proposed", b.InboxBytes)
}

// Size returns the number of bytes in the inbox.
func (b *inbox) Size() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.batch.raw)
}

// close discards all commands and refuses new ones.
func (b *inbox) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.batch, b.closed = batch{}, true
}
