package fsm

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/lockd-io/lockd/fsm/api"
)

// A holderKind says what a holder's owner field means, and so what can end its holds.
type holderKind uint8

const (
	// holderClient: an owner chosen by a client, with or without a session. It releases by grant
	// ID.
	holderClient holderKind = iota
	// holderValue: the value of a Redis client's key, which can be any bytes. See write.go.
	holderValue
	// holderKey: an etcd client's key, which holds the lock while it exists. See etcd.go.
	holderKey
	// holderNobody: the remainder of a MinHold. No client relies on it, and only its deadline or an
	// operator ends it. See minhold.go.
	holderNobody
	// holderPending: a request for a manual hold, which is granted as a holderValue. See manual.go.
	holderPending
	holderEnd
)

// A holder identifies who holds or waits for a name. Only a holderClient can have a session.
type holder struct {
	session api.SessionID
	kind    holderKind
	owner   string
}

// keptOwner returns a copy of the owner that can outlive the command. An etcd key shares the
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
		return h.session < o.session //mutant:equivalent <= they differ
	case h.kind != o.kind:
		return h.kind < o.kind //mutant:equivalent <= they differ
	default:
		return h.owner < o.owner
	}
}

// shown returns the owner in printable form. A long Redis value is truncated, or every listing and
// change would carry all of it. Other owners stay complete, because readers compare them.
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
