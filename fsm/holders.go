package fsm

import "github.com/lockd-io/lockd/fsm/internal/ordered"

// holders is a lock's set of grants, ordered by holder and ID. Nearly every lock has one grant,
// which needs no tree. Only a lock of the current era may change its holders.
type holders struct {
	one  *grant               // if there is exactly one
	many ordered.Tree[*grant] // if there are more
}

// holdLess orders one lock's grants by holder and ID.
func holdLess(a, b *grant) bool {
	if sameHold(a, b) {
		return a.id < b.id
	}
	x, y := a.holder(), b.holder()
	return x.less(&y)
}

// sameHold reports whether two grants of a lock have the same holder.
func sameHold(a, b *grant) bool {
	return a.session == b.session && a.kind == b.kind && a.owner == b.owner
}

// put adds a grant, or replaces an older copy of it.
func (h *holders) put(g *grant) {
	switch {
	case h.many != nil:
		h.many.ReplaceOrInsert(g)
	case h.one == nil || h.one.id == g.id:
		h.one = g
	default:
		h.many = ordered.New(holdLess)
		h.many.ReplaceOrInsert(h.one)
		h.many.ReplaceOrInsert(g)
		h.one = nil
	}
}

func (h *holders) remove(g *grant) {
	if h.many == nil {
		h.one = nil
		return
	}
	h.many.Delete(g)
	if h.many.Len() == 1 {
		h.one, _ = h.many.Min()
		h.many = nil
	}
}

// clone returns an independent copy.
func (h *holders) clone() holders {
	if h.many != nil {
		return holders{many: ordered.Clone(h.many)}
	}
	return *h
}

// each visits the grants starting at from, or all if it is nil, until visit returns false.
func (h *holders) each(from *grant, visit func(*grant) bool) {
	switch {
	case h.many != nil && from == nil:
		ordered.Ascend(h.many, visit)
	case h.many != nil:
		ordered.AscendFrom(h.many, from, visit)
	case h.one != nil && (from == nil || !holdLess(h.one, from)):
		visit(h.one)
	}
}
