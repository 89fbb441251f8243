package etcd

import (
	"cmp"
	"math/rand/v2"
	"strings"

	"github.com/lockd-io/lockd/fsm/keyspace"
)

// idleWatches indexes, by key, the watches that have nothing to read. Clients choose the intervals,
// so lookups must be fast in the worst case.
type idleWatches struct {
	keys   map[string]*interest // single keys, which most lock waiters watch
	ranges *interest            // an interval tree, balanced as a treap
}

// An interest is an interval and the watches on exactly that interval. It is also a tree node,
// ordered by Key and End. nil is the empty tree.
type interest struct {
	keyspace.Interval
	watches map[*watch]struct{}

	left, right *interest
	priority    uint64 // random, and at least that of each child; balances the tree
	reach       string // the highest End in this subtree
}

func newIdleWatches() idleWatches { return idleWatches{keys: make(map[string]*interest)} }

func newInterest(i keyspace.Interval) *interest {
	return &interest{Interval: i, watches: make(map[*watch]struct{}, 1), priority: rand.Uint64(), reach: i.End}
}

func (t *idleWatches) add(w *watch) {
	w.idle = t.in(w.Interval)
	w.idle.watches[w] = struct{}{}
}

// in returns the interest for an interval, creating it if necessary.
func (t *idleWatches) in(i keyspace.Interval) *interest {
	if i.End == "" {
		if t.keys[i.Key] == nil {
			t.keys[i.Key] = newInterest(i)
		}
		return t.keys[i.Key]
	}
	before, in, after := t.ranges.cut(i)
	if in == nil {
		in = newInterest(i)
	}
	t.ranges = join(join(before, in), after)
	return in
}

func (t *idleWatches) remove(w *watch) {
	delete(w.idle.watches, w)
	if len(w.idle.watches) == 0 {
		t.removeAll(w.idle)
	}
	w.idle = nil
}

// removeAll removes all watches on an interval.
func (t *idleWatches) removeAll(of *interest) {
	if of.End == "" {
		delete(t.keys, of.Key)
		return
	}
	before, _, after := t.ranges.cut(of.Interval)
	t.ranges = join(before, after)
}

// of returns the intervals that contain key.
func (t *idleWatches) of(key string) (found []*interest) {
	t.ranges.search(key, func(n *interest) {
		if n.Has(key) {
			found = append(found, n)
		}
	})
	if in := t.keys[key]; in != nil {
		found = append(found, in)
	}
	return found
}

// search visits every interval that contains key, plus O(log n) others per match.
func (n *interest) search(key string, visit func(*interest)) {
	if n == nil || n.reach != keyspace.ToTheEnd && n.reach <= key {
		return
	}
	n.left.search(key, visit)
	visit(n)
	if n.Key <= key {
		n.right.search(key, visit)
	}
}

// cut splits a tree around i. at is nil if no watch has exactly that interval.
func (n *interest) cut(i keyspace.Interval) (before, at, after *interest) {
	before, after = n.split(i)
	i.End += "\x00" // i's successor
	at, after = after.split(i)
	return before, at, after
}

// split returns the intervals before i, and the rest.
func (n *interest) split(i keyspace.Interval) (before, others *interest) {
	if n == nil {
		return nil, nil
	}
	if cmp.Or(strings.Compare(n.Key, i.Key), strings.Compare(n.End, i.End)) < 0 {
		n.right, others = n.right.split(i)
		n.update()
		return n, others
	}
	before, n.left = n.left.split(i)
	n.update()
	return before, n
}

// join merges two trees. Every interval in a must precede every interval in b.
func join(a, b *interest) *interest {
	switch {
	case a == nil:
		return b
	case b == nil:
		return a
	case a.priority > b.priority:
		a.right = join(a.right, b)
		a.update()
		return a
	default:
		b.left = join(a, b.left)
		b.update()
		return b
	}
}

// update recomputes reach after left or right has changed.
func (n *interest) update() {
	n.reach = n.End
	for _, child := range [...]*interest{n.left, n.right} {
		if child == nil || n.reach == keyspace.ToTheEnd {
			continue
		}
		if child.reach == keyspace.ToTheEnd || child.reach > n.reach {
			n.reach = child.reach
		}
	}
}
