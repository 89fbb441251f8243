package leader

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const (
	// inboxBytesMax is how many bytes of commands may wait in an inbox. Beyond it the leader
	// refuses commands, and their senders send them again later.
	inboxBytesMax = 64 << 20
	// inboxKeepMax: buffers over this size are not reused.
	inboxKeepMax = 1 << 20
	// Renewals wait to be batched, for TTL/batchDelayParts and at most batchDelayMax. No other
	// command waits for a timer.
	batchDelayMax   = 250 * time.Millisecond
	batchDelayParts = 20
)

// An item is one encoded command in an inbox.
type item struct {
	end     int    // where its bytes end in the buffer
	origin  origin // the node that sent it; nil: this node
	session fsm.SessionID
	sum     uint32 // fsm.Sum; 0 for commands of this node
	read    bool
}

// An origin is another node that sent commands, reached through its stream.
type origin interface {
	// Return queues an outcome for the node; Flush sends what is queued. sum is the checksum of
	// the answered command (0 for an event), and at is the entry's index. It returns false if
	// the stream is closed.
	Return(o *fsm.Outcome, sum uint32, at fsm.Index) bool
	Flush()
}

// A batch is a sequence of commands in the order of their arrival. They are stored back to back,
// so that they can be copied into an entry at once.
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

// An inbox holds the commands that wait at the leader for the next entry. Any goroutine may
// add commands; the proposer takes them.
type inbox struct {
	mu     sync.Mutex // guards the fields below; never held across I/O
	batch  batch
	urgent bool          // a command in it must not wait for a timer
	due    time.Duration // when the renewals in it must leave; valid if not urgent
	least  int           // the proposer wants no fewer now
	closed bool

	wake chan struct{} // capacity 1; wakes the proposer
	Options
}

func newInbox(o Options) *inbox {
	o.InboxBytes = cmp.Or(o.InboxBytes, inboxBytesMax)
	return &inbox{wake: make(chan struct{}, 1), Options: o}
}

// Put implements forward.Sender for commands of this node.
func (b *inbox) Put(op fsm.Op, session fsm.SessionID, raw []byte) bool {
	return b.PutAll(nil, []fsm.Encoded{{Raw: raw, Op: op, Session: session}})
}

// PutAll adds the commands of one frame, all or none. It adds none and returns false if there is
// no room, or if the leadership is lost. While the cluster is still being formed, it also returns false,
// so that all are sent again, but adds those by which it is formed, which may have effect twice.
func (b *inbox) PutAll(from origin, commands []fsm.Encoded) bool {
	accepted := commands
	if b.Forming() {
		accepted = slices.DeleteFunc(slices.Clone(commands), func(c fsm.Encoded) bool { return !c.Op.AllowedInGracePeriod() })
	}
	if len(accepted) == 0 {
		return len(commands) == 0
	}
	size, delay := 0, batchDelayMax // how long they may wait for others
	for i := range accepted {
		c := &accepted[i]
		size += len(c.Raw)
		if c.Op != fsm.OpRenew {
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
		b.batch.items = append(b.batch.items, item{end: len(b.batch.raw), origin: from, session: c.Session, sum: c.Sum, read: c.Op == fsm.OpRead})
	}
	wake := len(b.batch.items) >= b.least && (sooner || before < b.least)
	b.mu.Unlock()
	if wake {
		wait.Wake(b.wake)
	}
	return len(accepted) == len(commands)
}

// scheduleLocked notes when the next batch must leave, and tells whether the proposer must be
// woken for it.
func (b *inbox) scheduleLocked(wait time.Duration) bool {
	if b.urgent {
		return false
	}
	if wait <= 0 {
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

// take swaps the content of the inbox with the empty batch to, if anything must leave now, and there
// are as many commands as least. Otherwise again is when to try again; 0 means when woken.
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

// Full returns an OverloadError if there is no room for a command of maximum size, else nil.
func (b *inbox) Full() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed || len(b.batch.raw) <= b.InboxBytes-fsm.EntrySizeMax {
		return nil
	}
	return backend.Overloaded("bytes that wait for a place in the log", b.InboxBytes)
}

// Size is the number of bytes that wait.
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
