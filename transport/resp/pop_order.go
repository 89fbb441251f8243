package resp

import (
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// Redis hands a pushed item to the oldest blocked pop before it runs another command. Here the pop
// must fetch the item, and in a race the leader's clients would always win. So all nodes learn from
// the log which pops are blocked on a list, and in which order (announcer, popTable):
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

// A popTable derives the queues from the nodes' announcements (announcer). It reads the changes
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

// Nodes make announcements on these channels. Clients can neither publish nor receive there.
const (
	joinChannel      = "__redis__:join:"      // and a ticket's ID; the message is the list's name
	leaveChannel     = "__redis__:leave:"     // likewise
	heartbeatChannel = "__redis__:heartbeat:" // and the sender's ID
	evictChannel     = "__redis__:evict:"     // and a node's ID, or allNodes
	allNodes         = ""                     // a prefix of every ID
)

const (
	heartbeatInterval = time.Second
	// silenceMax is measured in machine time, which stops during an election.
	silenceMax = 2 * api.Duration(heartbeatInterval)
	// A commit with more than busyWrites is followed by busyPause, so that the next one is larger.
	// Handing over an item needs only a leave, a join and a heartbeat.
	busyWrites = 3
	busyPause  = 10 * time.Millisecond
	// announceBatchSize is how many announcements fit into one command, whatever their length.
	announceBatchSize = 128
)

// A ticket identifies a blocked pop to all nodes.
type ticket struct {
	id          string   // the announcer's ID, a slash, and a number
	lists       []string // the queues that it joins
	sent, ended bool     // guarded by announcer.mu
}

// nodeOf returns the ID of the announcer that has issued a ticket.
func nodeOf(ticket string) string {
	node, _, _ := strings.Cut(ticket, "/")
	return node
}

// An announcer sends a node's announcements in order, and in the background: a pop must be able to
// time out or reply while there is no leader.
type announcer struct {
	server *server
	id     string        // random, so that a restarted node is a new one
	work   chan struct{} // wakes run; has room for one

	mu      sync.Mutex // guards the fields below
	issued  uint64
	tickets []*ticket // oldest first, until their end is announced
	evicted []string  // nodes whose eviction is not announced yet
	rejoins bool      // all tickets must be announced again
}

// change calls f with the mutex held, and then wakes run.
func (a *announcer) change(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f()
	select {
	case a.work <- struct{}{}:
	default:
	}
}

// issue announces a ticket, which the caller must end.
func (a *announcer) issue(lists []string) *ticket {
	a.server.pops.update() // the table starts run, and reports this node's eviction
	t := &ticket{lists: lists}
	a.change(func() {
		a.issued++
		t.id = a.id + "/" + strconv.FormatUint(a.issued, 10)
		a.tickets = append(a.tickets, t)
	})
	return t
}

func (a *announcer) end(t *ticket) {
	a.change(func() {
		t.ended = true
		if !t.sent { // or tickets would accumulate while there is no leader
			a.tickets = slices.DeleteFunc(a.tickets, func(other *ticket) bool { return other == t })
		}
	})
}

func (a *announcer) evict(node string) { a.change(func() { a.evicted = append(a.evicted, node) }) }

func (a *announcer) rejoin() { a.change(func() { a.rejoins = true }) }

// run commits announcements until Shutdown. A duplicate is harmless.
func (a *announcer) run() {
	s := a.server
	for wait.For(s.ctx, a.work, heartbeatInterval) {
		writes := a.next()
		for part := range slices.Chunk(writes, announceBatchSize) {
			for n := 0; ; n++ {
				_, err := s.write(s.ctx, "", part, 0, false)
				over := err == nil || errors.Is(err, backend.ErrClosed)
				if over || !wait.For(s.ctx, nil, backend.PauseAfter(err, n)) {
					break
				}
			}
		}
		if len(writes) > busyWrites {
			wait.For(s.ctx, nil, busyPause)
		}
	}
}

// next takes the pending announcements.
func (a *announcer) next() (writes []api.Write) {
	a.mu.Lock()
	defer a.mu.Unlock()
	add := func(channel string, messages ...string) {
		for _, text := range messages {
			writes = append(writes, api.Write{Name: channel, Kind: api.WriteMessage, Value: text})
		}
	}
	for _, node := range a.evicted {
		add(evictChannel+node, "")
	}
	for _, t := range a.tickets {
		if t.ended {
			add(leaveChannel+t.id, t.lists...)
		} else if !t.sent || a.rejoins {
			add(joinChannel+t.id, t.lists...)
			t.sent = true
		}
	}
	a.tickets = slices.DeleteFunc(a.tickets, func(t *ticket) bool { return t.ended })
	a.evicted, a.rejoins = nil, false
	if len(a.tickets) > 0 {
		add(heartbeatChannel+a.id, "")
	}
	return writes
}
