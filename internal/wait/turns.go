package wait

import "container/list"

// Turns is a queue in which identities take turns. An identity that adds thousands of values delays the next
// value of another identity by one, or not at all if its own was the latest that left. The zero value is
// empty. It is not safe for concurrent use.
type Turns[T any] struct {
	order  list.List // of *line[T], none of them empty
	lines  map[string]*line[T]
	latest string // the identity whose value left last
}

// A Turn is the position of a value in the queue.
type Turn[T any] struct {
	Value T
	line  *line[T]
	place *list.Element // in line
}

// A line has the values of one identity, in the order of their arrival.
type line[T any] struct {
	identity string
	waiting  list.List     // of *Turn[T]
	place    *list.Element // in Turns.order
}

// Add adds a value of an identity.
func (q *Turns[T]) Add(identity string, value T) *Turn[T] {
	l := q.lines[identity]
	if l == nil {
		l = &line[T]{identity: identity}
		l.place = q.order.PushBack(l)
		if q.lines == nil {
			q.lines = make(map[string]*line[T])
		}
		q.lines[identity] = l
	}
	t := &Turn[T]{Value: value, line: l}
	t.place = l.waiting.PushBack(t)
	return t
}

// IsEmpty reports whether no value waits.
func (q *Turns[T]) IsEmpty() bool { return q.order.Len() == 0 }

// Has reports whether a value of an identity waits.
func (q *Turns[T]) Has(identity string) bool { return q.lines[identity] != nil }

// HasAny reports whether a value waits of an identity that may have a turn. If may is nil, all may.
func (q *Turns[T]) HasAny(may func(identity string) bool) bool { return q.first(may) != nil }

// Next removes and returns the next value of the identities that may have a turn now, or nil. If may is nil, all may.
func (q *Turns[T]) Next(may func(identity string) bool) *Turn[T] {
	l := q.first(may)
	if l == nil {
		return nil
	}
	if before := q.lines[q.latest]; before != nil && before != l { // now, because others may have come since its turn began
		q.order.MoveToBack(before.place)
	}
	q.latest = l.identity
	t := l.waiting.Front().Value.(*Turn[T])
	q.Remove(t)
	return t
}

// first returns the first line of an identity that may have a turn; that of the latest one only if there is no other.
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

// Remove removes a value that still waits.
func (q *Turns[T]) Remove(t *Turn[T]) {
	l := t.line
	if l.waiting.Remove(t.place); l.waiting.Len() == 0 {
		q.order.Remove(l.place)
		delete(q.lines, l.identity)
	}
}
