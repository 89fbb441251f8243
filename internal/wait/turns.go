package wait

import "container/list"

// Turns is a queue that serves identities round-robin. An identity that adds thousands of values
// delays another identity's next value by one, or not at all if it was served last. The zero value
// is empty. It is not safe for concurrent use.
type Turns[T any] struct {
	order  list.List // of *line[T], none of them empty
	lines  map[string]*line[T]
	latest string // the identity that was served last
}

// A Turn is a value's entry in the queue.
type Turn[T any] struct {
	Value   T
	line    *line[T]
	element *list.Element // in line
}

// A line holds one identity's values in FIFO order.
type line[T any] struct {
	identity string
	waiting  list.List     // of *Turn[T]
	element  *list.Element // in Turns.order
}

// Add enqueues a value for an identity.
func (q *Turns[T]) Add(identity string, value T) *Turn[T] {
	l := q.lines[identity]
	if l == nil {
		l = &line[T]{identity: identity}
		l.element = q.order.PushBack(l)
		if q.lines == nil {
			q.lines = make(map[string]*line[T])
		}
		q.lines[identity] = l
	}
	t := &Turn[T]{Value: value, line: l}
	t.element = l.waiting.PushBack(t)
	return t
}

// IsEmpty reports whether the queue is empty.
func (q *Turns[T]) IsEmpty() bool { return q.order.Len() == 0 }

// Has reports whether the identity has a queued value.
func (q *Turns[T]) Has(identity string) bool { return q.lines[identity] != nil }

// HasAny reports whether an identity that may accepts has a queued value. A nil may accepts all.
func (q *Turns[T]) HasAny(may func(identity string) bool) bool { return q.first(may) != nil }

// Next dequeues the next value among the identities that may accepts, or returns nil. A nil may
// accepts all.
func (q *Turns[T]) Next(may func(identity string) bool) *Turn[T] {
	l := q.first(may)
	if l == nil {
		return nil
	}
	// only now: others might have arrived since it was served
	if before := q.lines[q.latest]; before != nil && before != l {
		q.order.MoveToBack(before.element)
	}
	q.latest = l.identity
	t := l.waiting.Front().Value.(*Turn[T])
	q.Remove(t)
	return t
}

// first returns the first line that may accepts. The identity that was served last comes last.
func (q *Turns[T]) first(may func(identity string) bool) (latest *line[T]) {
	for e := q.order.Front(); e != nil; e = e.Next() {
		switch l := e.Value.(*line[T]); {
		case may != nil && !may(l.identity):
		case l.identity != q.latest:
			return l
		default:
			latest = l
		}
	}
	return latest
}

// Remove removes a value that is still queued.
func (q *Turns[T]) Remove(t *Turn[T]) {
	l := t.line
	l.waiting.Remove(t.element)
	if l.waiting.Len() == 0 {
		q.order.Remove(l.element)
		delete(q.lines, l.identity)
	}
}
