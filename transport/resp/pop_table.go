package resp

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// readInterval is how often an unused table reads the changes, before the node discards them.
const readInterval = 100 * time.Millisecond

// A popQueue holds the pops that are blocked on a list at any node. It is never empty.
type popQueue struct {
	tickets   []string          // oldest first
	positions map[string]uint64 // by ticket; higher for later pops, in any queue
	wakesUpTo uint64            // the last position that a change wakes; 0 if not computed yet
	dueSince  time.Time         // when the first pop was seen to have an item waiting, or zero
	endedAt   api.Index         // the last entry that replaced or deleted the list
}

// isWithin reports whether fewer than n pops are ahead of a ticket. A ticket without a position is
// behind all that have one.
func (q *popQueue) isWithin(ticket string, n int) bool {
	own := q.positions[ticket]
	return len(q.tickets) < n || own != 0 && own <= q.positions[q.tickets[n-1]]
}

// firstAfter returns the position of a node's first pop behind the oldest n, or the highest
// possible one.
func (q *popQueue) firstAfter(n int, node string) uint64 {
	for _, id := range q.tickets[min(n, len(q.tickets)):] {
		if strings.HasPrefix(id, node) {
			return q.positions[id]
		}
	}
	return math.MaxUint64
}

// A popTable derives the queues from the nodes' announcements (ticket.go). It reads the changes
// itself, because the hub can lag behind the state that a command has read. It starts with those
// that the node has retained when a client first uses a list, so other workloads pay nothing.
type popTable struct {
	server *server

	mu      sync.Mutex             // guards the fields below; taken before announcer.mu
	queues  map[string]*popQueue   // by lock name; nil until first used
	heard   map[string]api.Instant // each node's latest announcement
	changes changeStream           // nil until first used, and after a gap
	buffer  []api.Change
	last    uint64 // the latest position
}

// isWithin reports whether fewer than n pops are ahead of a ticket at a list that has items.
func (t *popTable) isWithin(name, ticket string, n int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.due(name)
	return q == nil || q.isWithin(ticket, n)
}

// first returns the first position at a list that has items, or 0, and the latest at any list.
func (t *popTable) first(name string) (first, last uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if q := t.due(name); q != nil {
		first = q.positions[q.tickets[0]]
	}
	return first, t.last
}

// concerns reports whether a change of a key must wake a pop. Of this node's pops without an item,
// only the first needs to wake, to notice a missed turn.
func (t *popTable) concerns(name, ticket string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.catchUp()
	q := t.queues[name]
	if q == nil || q.positions[ticket] == 0 {
		return true
	}
	if q.wakesUpTo == 0 {
		items := data.LengthOf(t.server.localKey(name).Value) // at least 1
		q.wakesUpTo = q.firstAfter(items, nodeOf(ticket))
	}
	return q.positions[ticket] <= q.wakesUpTo
}

// has reports whether a pop is blocked on a list.
func (t *popTable) has(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.catchUp()
	return t.queues[name] != nil
}

// due returns the queue of a list that has items, or nil. It evicts a node that has missed a turn.
func (t *popTable) due(name string) *popQueue {
	t.catchUp()
	//fault:missed-turn-is-ignored false
	if q := t.queues[name]; q != nil && !q.dueSince.IsZero() && time.Since(q.dueSince) >= turnTime {
		node := nodeOf(q.tickets[0])
		t.server.announcer.evict(node)
		t.evict(node)
	}
	q := t.queues[name]
	if q != nil && q.dueSince.IsZero() {
		q.dueSince = time.Now()
	}
	return q
}

// update starts the table if necessary, and applies the latest changes.
func (t *popTable) update() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.catchUp()
}

// catchUp applies all changes that a read can have seen.
func (t *popTable) catchUp() {
	if s := t.server; t.queues == nil {
		t.queues, t.heard = make(map[string]*popQueue), make(map[string]api.Instant)
		t.buffer = make([]api.Change, 0, changeBatchSize)
		s.hub.follower.spawn(s.announcer.run)
		s.hub.follower.spawn(func() {
			for wait.For(s.ctx, nil, readInterval) {
				t.update()
			}
		})
	}
	done, cancel := context.WithCancel(context.Background())
	cancel()
	for t.changes != nil || t.open() {
		batch, err := t.changes.Next(done, t.buffer)
		if errors.Is(err, backend.ErrCompacted) {
			t.changes.Close()
			t.changes = nil
			clear(t.queues) // any of the pops might have ended
		} else if err != nil {
			return
		}
		for i := range batch {
			t.apply(&batch[i])
		}
	}
}

// open starts at the oldest retained change, and reports whether it could. If earlier ones are
// lost, it makes all nodes start over, so that they agree on the order again.
func (t *popTable) open() bool {
	changes, err := t.server.replay(1) // the first entry has none
	if compacted := new(backend.CompactedError); errors.As(err, &compacted) {
		if changes, err = t.server.replay(compacted.Oldest); err == nil {
			t.server.announcer.evict(allNodes)
		}
	}
	if err == nil {
		t.changes = changes
	}
	return err == nil
}

func (t *popTable) apply(c *api.Change) {
	for node, at := range t.heard {
		//fault:silent-node-stays false
		if c.At.Sub(at) > silenceMax {
			t.evict(node)
		}
	}
	switch q := t.queues[c.Name]; {
	case c.Kind == api.ChangeMessage:
		t.applyMessage(c)
	case q == nil:
	case c.Kind == api.ChangeEnded:
		q.wakesUpTo, q.endedAt = 0, c.Index
	case c.Kind == api.ChangeGranted && c.Index != q.endedAt: // the list was empty until now
		q.wakesUpTo, q.dueSince = 0, time.Time{}
	}
}

func (t *popTable) applyMessage(c *api.Change) {
	if ticket, is := strings.CutPrefix(c.Name, joinChannel); is {
		t.heard[nodeOf(ticket)] = c.At
		t.join(c.Message, ticket)
	} else if ticket, is := strings.CutPrefix(c.Name, leaveChannel); is {
		t.heard[nodeOf(ticket)] = c.At
		t.drop(c.Message, func(id string) bool { return id == ticket })
	} else if node, is := strings.CutPrefix(c.Name, heartbeatChannel); is {
		t.heard[node] = c.At
	} else if node, is := strings.CutPrefix(c.Name, evictChannel); is {
		t.evict(node)
	}
}

// join appends a ticket to a queue, unless it is there.
func (t *popTable) join(name, ticket string) {
	if t.queues[name] == nil {
		t.queues[name] = &popQueue{positions: make(map[string]uint64)}
	}
	if q := t.queues[name]; q.positions[ticket] == 0 {
		t.last++
		q.positions[ticket] = t.last
		q.tickets = append(q.tickets, ticket)
		q.wakesUpTo = 0
	}
}

// evict removes the tickets of a node, or of allNodes, from every queue.
func (t *popTable) evict(node string) {
	delete(t.heard, node)
	for name := range t.queues {
		t.drop(name, func(id string) bool { return strings.HasPrefix(id, node) })
	}
	//fault:evicted-node-stays-out false
	if strings.HasPrefix(t.server.announcer.id, node) {
		t.server.announcer.rejoin()
	}
}

// drop removes tickets from a list's queue.
func (t *popTable) drop(name string, matches func(ticket string) bool) {
	q := t.queues[name]
	if q == nil {
		return
	}
	if matches(q.tickets[0]) {
		q.dueSince = time.Time{}
	}
	for _, id := range q.tickets {
		if matches(id) {
			delete(q.positions, id)
		}
	}
	q.tickets = slices.DeleteFunc(q.tickets, matches)
	q.wakesUpTo = 0
	if len(q.tickets) == 0 {
		delete(t.queues, name)
	}
}
