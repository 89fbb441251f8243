package gate

import "container/list"

// newestEvery is how often a queue serves its newest task. It is rare, because the oldest clients
// have the least of their leases left.
const newestEvery = 8

// A queue holds the waiting tasks of one class, and mixes two orders.
//
// One serves the addresses in rotation, and the oldest task of each, so that every patient peer is
// served and a flood from one address delays others little. The other serves the newest task. If
// peers give up after a second and the queue is longer than that, its oldest peer is always about
// to leave, and serving only that one would complete no handshake.
type queue struct {
	tasks     list.List // of *Task, oldest first
	lanes     list.List // of *lane, the next one first
	byAddress map[string]*lane
	pops      int
}

// A lane holds the tasks of one address. It is never empty.
type lane struct {
	address string
	tasks   list.List // of *Task, oldest first
	inQueue *list.Element
}

func newQueue() *queue { return &queue{byAddress: make(map[string]*lane)} }

func (q *queue) push(t *Task, address string) {
	l := q.byAddress[address]
	if l == nil {
		l = &lane{address: address}
		l.inQueue = q.lanes.PushBack(l)
		q.byAddress[address] = l
	}
	t.queue, t.inQueue = q, q.tasks.PushBack(t)
	t.lane, t.inLane = l, l.tasks.PushBack(t)
}

// pop removes and returns the next task, or returns nil.
func (q *queue) pop() *Task {
	if q.tasks.Len() == 0 {
		return nil
	}
	next := q.tasks.Back()
	q.pops++
	if q.pops%newestEvery != 0 {
		l := q.lanes.Front().Value.(*lane)
		q.lanes.MoveToBack(l.inQueue)
		next = l.tasks.Front()
	}
	t := next.Value.(*Task)
	q.remove(t)
	return t
}

func (q *queue) remove(t *Task) {
	q.tasks.Remove(t.inQueue)
	t.lane.tasks.Remove(t.inLane)
	if t.lane.tasks.Len() == 0 {
		q.lanes.Remove(t.lane.inQueue)
		delete(q.byAddress, t.lane.address)
	}
}
