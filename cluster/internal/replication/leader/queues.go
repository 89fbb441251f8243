package leader

import (
	"bytes"
	"container/heap"
	"maps"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm"
)

// All clients wait for an entry, so it stops running commands when it has cost enough (fsm.State.Ran). Usually it
// has room and time for all that has arrived. The rest waits for later entries, by fair queuing: each identity has
// a queue for each kind of its commands, and the next command comes from the queue whose commands have cost least
// so far. So the queues get equal parts of each entry, whether they have a few costly commands or many cheap ones,
// and who needs less than that doesn't wait.

const (
	// waitingBytesMax is how many bytes of commands may wait in all queues, about. Beyond it, the leader drops the new
	// commands of queues that have more than an equal part of it, and the client's node retries them.
	waitingBytesMax = 64 << 20
	// commandBytes is what a waiting command takes in addition to its bytes, about.
	commandBytes = 100
	// entrySteps is how many steps the commands of an entry may take.
	entrySteps = fsm.StepsMax / 2
	// recentCommands is for how many commands, about, the average of their costs is taken.
	recentCommands = 8
)

// A source is the identity that has sent commands, which need not be that of the session that they
// name, and a kind of commands, which probably cost about the same. Renewals are a kind of their
// own, so they don't wait for costly commands of the same identity either.
type source struct {
	identity string
	op       fsm.Op
	request  byte // the kind of an OpKeyspace
}

// A command waits for an entry.
type command struct {
	item
	raw []byte
}

// A queue has the commands of a source.
type queue struct {
	again    []command // they were in an entry that had no time for them; the next one is the last
	waiting  []command // in the order of their arrival
	bytes    int
	cost     int // what its commands have cost, in steps, from queues.begin on
	recent   int // the average cost of the last commands, times recentCommands
	inFlight int // commands in entries that were not applied yet
}

func (q *queue) isEmpty() bool { return len(q.again)+len(q.waiting) == 0 }

// expected is what the next command will cost.
func (q *queue) expected() int { return q.recent / recentCommands }

// total is what the commands have cost, with those in flight.
func (q *queue) total() int { return q.cost + q.inFlight*q.expected() }

// next returns the next command. The queue must have one.
func (q *queue) next() *command {
	if n := len(q.again); n > 0 {
		return &q.again[n-1]
	}
	return &q.waiting[0]
}

// skip removes the next command.
func (q *queue) skip() {
	*q.next() = command{}
	if n := len(q.again); n > 0 {
		q.again = q.again[:n-1]
	} else {
		q.waiting = q.waiting[1:]
	}
}

// charge notes the cost of a command that was run.
func (q *queue) charge(cost int) {
	q.cost += cost
	q.recent += cost - q.expected()
}

// queues has the commands that wait for a later entry.
type queues struct {
	onFull func()

	bySource map[source]*queue
	waiting  int // commands
	bytes    int
	begin    int // where the cost of a queue begins that was empty: at the lowest one, so that idle time earns nothing
	scratch  []fsm.Command
}

func newQueues(onFull func()) queues {
	return queues{onFull: onFull, bySource: make(map[source]*queue)}
}

// of returns the queue for a command.
func (l *queues) of(raw []byte) *queue {
	l.scratch, _, _ = fsm.DecodeCommands(raw, l.scratch[:0], nil) // the inbox only has valid ones
	c := &l.scratch[0]
	s := source{identity: c.Identity, op: c.Op}
	if c.Op == fsm.OpKeyspace && c.Body != "" {
		s.request = c.Body[0]
	}
	q := l.bySource[s]
	if q == nil {
		s.identity = strings.Clone(s.identity) // it may be a part of the command
		q = &queue{cost: l.begin, recent: fsm.CommandSteps * recentCommands}
		l.bySource[s] = q
	}
	return q
}

// add adds the commands of a batch.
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

// fill adds commands to an entry, until it will cost enough or is full.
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
		// Commands in flight don't count: most of them might not run. A queue that began after their
		// expected cost would wait until they all have.
		l.begin = slices.MinFunc(next, func(a, b *queue) int { return a.cost - b.cost }).cost
	}
	for cost := 0; len(next) > 0 && cost < entrySteps && len(e.items) < fsm.CommandsMax; {
		q := next[0]
		c := q.next()
		if len(e.raw)+len(c.raw) > fsm.EntrySizeMax-entryTail {
			return // it is the first of the next entry
		}
		cost += max(q.expected(), sizeCost(len(c.raw)))
		e.raw = append(e.raw, c.raw...)
		c.end = len(e.raw)
		e.items, e.queues = append(e.items, c.item), append(e.queues, q)
		q.inFlight++
		l.count(q, -1, -len(c.raw))
		if q.skip(); q.isEmpty() {
			heap.Pop(&next)
		} else {
			heap.Fix(&next, 0)
		}
	}
}

// sizeCost is what a command costs at least: an entry has room for so many bytes, as it has time for so many steps.
func sizeCost(size int) int { return size * entrySteps / fsm.EntrySizeMax }

// settle charges each source for what its commands in an entry have cost, and keeps those that were not run.
func (l *queues) settle(e *proposal) {
	ran := len(e.done.Costs)
	if ran == len(e.items) && len(l.bySource) == 0 {
		return
	}
	for i := len(e.items) - 1; i >= 0; i-- { // so that those that are kept keep their order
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
			l.put(q, &q.again, raw, e.items[i])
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
