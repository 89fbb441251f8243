package leader

import (
	"bytes"
	"container/heap"
	"maps"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// Applying an entry blocks all clients, so an entry stops running commands when its step budget is
// spent (fsm.State.Ran). Usually everything that has arrived fits. The rest is scheduled into later
// entries by fair queuing: each identity has a queue per kind of command, and the next command
// comes from the queue with the lowest cost so far. Queues thus get equal shares of each entry,
// whether they hold a few expensive commands or many cheap ones, and a queue that needs less than
// its share does not wait.

const (
	// waitingBytesMax is the approximate limit on the bytes in all queues. Beyond it, the leader
	// drops new commands for queues that exceed an equal share, and the client's node retries them.
	waitingBytesMax = 64 << 20
	// commandBytes is the approximate memory overhead of a queued command.
	commandBytes = 100
	// entrySteps is an entry's step budget.
	entrySteps = fsm.StepsMax / 2
	// recentCommands is the approximate window, in commands, of the moving average of costs.
	recentCommands = 8
)

// A source is a sender's identity, which need not own the session that it names, and a kind of
// command, whose instances probably have similar costs. Renewals are a separate kind, so they do
// not wait behind the same identity's expensive commands.
type source struct {
	identity string
	op       api.Op
	request  byte // the kind of an OpKeyspace
}

// A command is a queued command.
type command struct {
	item
	raw []byte
}

// A queue holds one source's commands.
type queue struct {
	deferred []command // deferred by an entry that ran out of steps; in reverse order
	waiting  []command // in arrival order
	bytes    int
	cost     int // cumulative cost in steps, starting from queues.begin
	recent   int // moving average of the cost, times recentCommands
	inFlight int // commands in entries that are not yet applied
}

func (q *queue) isEmpty() bool { return len(q.deferred)+len(q.waiting) == 0 }

// expected returns the next command's estimated cost.
func (q *queue) expected() int { return q.recent / recentCommands }

// total returns the cumulative cost, including an estimate for commands in flight.
func (q *queue) total() int { return q.cost + q.inFlight*q.expected() }

// next returns the next command. The queue must not be empty.
func (q *queue) next() *command {
	if n := len(q.deferred); n > 0 {
		return &q.deferred[n-1]
	}
	return &q.waiting[0]
}

// skip removes the next command.
func (q *queue) skip() {
	*q.next() = command{}
	if n := len(q.deferred); n > 0 {
		q.deferred = q.deferred[:n-1]
	} else {
		q.waiting = q.waiting[1:]
	}
}

// charge records the cost of a command that has run.
func (q *queue) charge(cost int) {
	q.cost += cost
	q.recent += cost - q.expected()
}

// queues holds the commands that are waiting for a later entry.
type queues struct {
	onFull func()

	bySource map[source]*queue
	waiting  int // commands
	bytes    int
	begin    int // initial cost of a previously empty queue: the lowest, so idling earns no credit
	scratch  []api.Command
}

func newQueues(onFull func()) queues {
	return queues{onFull: onFull, bySource: make(map[source]*queue)}
}

// of returns the queue for a command.
func (l *queues) of(raw []byte) *queue {
	l.scratch, _, _ = fsm.DecodeCommands(raw, l.scratch[:0], nil) // the inbox holds only valid commands
	c := &l.scratch[0]
	s := source{identity: c.Identity, op: c.Op}
	if c.Op == api.OpKeyspace && c.Body != "" {
		s.request = c.Body[0]
	}
	q := l.bySource[s]
	if q == nil {
		s.identity = strings.Clone(s.identity) // it may alias the command's bytes
		q = &queue{cost: l.begin, recent: fsm.CommandSteps * recentCommands}
		l.bySource[s] = q
	}
	return q
}

// add queues a batch's commands.
func (l *queues) add(b *batch) {
	start := 0
	for _, it := range b.items {
		raw := b.raw[start:it.end]
		start = it.end
		q := l.of(raw)
		if l.bytes > waitingBytesMax && q.bytes > waitingBytesMax/len(l.bySource) {
			l.onFull()
			continue
		}
		if q.isEmpty() {
			q.cost = max(q.cost, l.begin)
		}
		l.put(q, &q.waiting, raw, it)
	}
}

func (l *queues) put(q *queue, to *[]command, raw []byte, it item) {
	*to = append(*to, command{item: it, raw: bytes.Clone(raw)})
	l.count(q, 1, len(raw))
}

func (l *queues) count(q *queue, commands, size int) {
	l.waiting += commands
	q.bytes += commands*commandBytes + size
	l.bytes += commands*commandBytes + size
}

// fill adds commands to an entry until it reaches its step budget or size limit.
func (l *queues) fill(e *proposal) {
	var next byCost
	for s, q := range l.bySource {
		if !q.isEmpty() {
			next = append(next, q)
		} else if q.inFlight == 0 && q.cost <= l.begin {
			delete(l.bySource, s)
		}
	}
	heap.Init(&next)
	if len(next) > 0 {
		// Ignore commands in flight, since most of them might not run. A queue that started above
		// their expected cost would wait until they all had.
		l.begin = slices.MinFunc(next, func(a, b *queue) int { return a.cost - b.cost }).cost
	}
	for cost := 0; len(next) > 0 && cost < entrySteps && len(e.items) < fsm.CommandsMax; {
		q := next[0]
		c := q.next()
		if len(e.raw)+len(c.raw) > api.EntrySizeMax-entryTail {
			return // it goes first in the next entry
		}
		cost += max(q.expected(), sizeCost(len(c.raw)))
		e.raw = append(e.raw, c.raw...)
		c.end = len(e.raw)
		e.items, e.queues = append(e.items, c.item), append(e.queues, q)
		q.inFlight++
		l.count(q, -1, -len(c.raw))
		q.skip()
		if q.isEmpty() {
			heap.Pop(&next)
		} else {
			heap.Fix(&next, 0)
		}
	}
}

// sizeCost returns a command's minimum cost: the same share of an entry's step budget as it takes
// of the entry's size.
func sizeCost(size int) int { return size * entrySteps / api.EntrySizeMax }

// settle charges each source for its commands in an entry, and requeues those that did not run.
func (l *queues) settle(e *proposal) {
	ran := len(e.done.Costs)
	if ran == len(e.items) && len(l.bySource) == 0 {
		return
	}
	for i := len(e.items) - 1; i >= 0; i-- { // backwards, so that requeued commands keep their order
		raw := e.command(i)
		var q *queue
		if len(e.queues) == 0 {
			q = l.of(raw)
		} else {
			q = e.queues[i]
			q.inFlight--
		}
		if i < ran {
			q.charge(max(e.done.Costs[i], sizeCost(len(raw))))
		} else {
			l.put(q, &q.deferred, raw, e.items[i])
		}
	}
	if l.waiting == 0 {
		maps.DeleteFunc(l.bySource, func(_ source, q *queue) bool { return q.inFlight == 0 })
	}
}

// byCost is a heap of queues.
type byCost []*queue

func (h byCost) Len() int           { return len(h) }
func (h byCost) Less(i, j int) bool { return h[i].total() < h[j].total() }
func (h byCost) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *byCost) Push(q any)        { *h = append(*h, q.(*queue)) }

func (h *byCost) Pop() any {
	last := len(*h) - 1
	q := (*h)[last]
	*h = (*h)[:last]
	return q
}
