package fsm

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// A holderKind says what a holder's owner field means, and so what can end its holds.
type holderKind uint8

const (
	// holderClient: an owner chosen by a client, with or without a session. It releases by grant
	// ID.
	holderClient holderKind = iota
	// holderValue: the value of a value hold, which can be any bytes. See valuehold.go.
	holderValue
	// holderKey: a key in the keyspace, which holds the lock while it exists.
	holderKey
	// holderNobody: the remainder of a MinHold. No client relies on it, and only its deadline or an
	// operator ends it. See grant_minhold.go.
	holderNobody
	// holderPending: a request for a manual hold, which is granted as a holderValue. See
	// manual_hold.go.
	holderPending
	holderEnd
)

// A holder identifies who holds or waits for a name. Only a holderClient can have a session.
type holder struct {
	session api.SessionID
	kind    holderKind
	owner   string
}

// canWait reports whether a holder of this kind can also be a waiter.
func (h *holder) canWait() bool { return h.kind != holderValue && h.kind != holderNobody }

// keptOwner returns a copy of the owner that can outlive the command. A holderKey shares the
// keyspace's string.
func (h *holder) keptOwner() string {
	if h.kind == holderKey {
		return h.owner
	}
	return strings.Clone(h.owner)
}

func (g *grant) holder() holder { return holder{g.session, g.kind, g.owner} }

// less orders holders. The zero holder comes first.
func (h *holder) less(o *holder) bool {
	switch {
	case h.session != o.session:
		return h.session < o.session
	case h.kind != o.kind:
		return h.kind < o.kind
	default:
		return h.owner < o.owner
	}
}

// shown returns the owner in printable form. A long value is truncated, or every listing and change
// would carry all of it. Other owners stay complete, because readers compare them.
func (h holder) shown() string {
	if h.kind != holderValue {
		return h.owner
	}
	text := strings.TrimPrefix(h.owner, "\x00") // the prefix of hashes and other composite values
	if len(text) > api.ShownSizeMax {
		text = firstBytes(text, api.ShownSizeMax-len(shortened)) + shortened
	}
	if api.ValidText(text, api.ShownSizeMax) {
		return text
	}
	start := firstBytes(h.owner, (api.ShownSizeMax-len(shortened)-len(`""`))/len(`\xff`))
	if len(start) < len(h.owner) {
		return strconv.QuoteToASCII(start) + shortened
	}
	return strconv.QuoteToASCII(h.owner)
}

// shortened marks a truncated value.
const shortened = "…"

// firstBytes returns at most n bytes of text, without splitting a character.
func firstBytes(text string, n int) string {
	if len(text) <= n {
		return text
	}
	for end := n; end > n-utf8.UTFMax; end-- {
		if utf8.RuneStart(text[end]) {
			return text[:end]
		}
	}
	return text[:n] // not UTF-8
}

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

// first returns the first grant that is not less than from, or nil.
func (h *holders) first(from *grant) (found *grant) {
	h.each(from, func(g *grant) bool {
		found = g
		return false
	})
	return found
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
