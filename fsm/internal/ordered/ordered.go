// Package ordered provides the state machine's ordered tables, which are copy-on-write B-trees.
//
// It exists for build times. Go compiles a generic type's methods again in every package that can
// reach the type, even through unexported fields. With *btree.BTreeG fields in the state, every
// package that uses a node would compile the B-tree for more than twenty element types, and the
// linker would read all copies. An interface has no methods to compile, and a generic function is
// compiled only where it is called.
package ordered

import "github.com/google/btree"

// degree is half the maximum number of children of a node.
const degree = 32

// A Tree is a sorted set. Only [New] and [Clone] create one. Its methods are those of
// [btree.BTreeG].
//
// Range scans are functions rather than methods, because a closure that is passed to an interface's
// method is allocated on the heap. Ascend has that cost, so it is for scans of a whole table.
type Tree[T any] interface {
	Len() int
	Has(key T) bool
	Get(key T) (T, bool)
	Min() (T, bool)
	Max() (T, bool)
	ReplaceOrInsert(element T) (replaced T, found bool)
	Delete(key T) (T, bool)
	DeleteMin() (T, bool)
	Ascend(visit btree.ItemIteratorG[T])
}

// New returns an empty tree that is sorted by less.
func New[T any](less func(a, b T) bool) Tree[T] { return btree.NewG(degree, less) }

// Clone returns a copy of t in constant time. Afterwards, different goroutines can use the two.
func Clone[T any](t Tree[T]) Tree[T] { return t.(*btree.BTreeG[T]).Clone() }

// Ascend is t.Ascend without an allocation.
func Ascend[T any](t Tree[T], visit func(T) bool) { t.(*btree.BTreeG[T]).Ascend(visit) }

// AscendFrom visits the elements that are not less than first, until visit returns false.
func AscendFrom[T any](t Tree[T], first T, visit func(T) bool) {
	t.(*btree.BTreeG[T]).AscendGreaterOrEqual(first, visit)
}

// AscendRange visits the elements in [first, end), until visit returns false.
func AscendRange[T any](t Tree[T], first, end T, visit func(T) bool) {
	t.(*btree.BTreeG[T]).AscendRange(first, end, visit)
}

// Descend visits all elements in reverse order, until visit returns false.
func Descend[T any](t Tree[T], visit func(T) bool) { t.(*btree.BTreeG[T]).Descend(visit) }

// DescendFrom visits the elements that are not greater than last in reverse order, until visit
// returns false.
func DescendFrom[T any](t Tree[T], last T, visit func(T) bool) {
	t.(*btree.BTreeG[T]).DescendLessOrEqual(last, visit)
}

// DescendAbove visits the elements that are greater than bound in reverse order, until visit
// returns false.
func DescendAbove[T any](t Tree[T], bound T, visit func(T) bool) {
	t.(*btree.BTreeG[T]).DescendGreaterThan(bound, visit)
}
