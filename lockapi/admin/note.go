package admin

import (
	"cmp"
	"encoding/json"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm"
)

// NoteByHand is the Operation of a lock that a person holds manually: see [Note].
const NoteByHand = "hold"

// A Note says who holds a lock that has no session, and why. Such a lock is a key whose value is a
// Note in JSON. Terraform describes its state locks in the same format, and shows the holder's note
// to a user who is locked out.
type Note struct {
	ID        string // the Terraform run; empty for a manual hold
	Operation string // NoteByHand, or the Terraform operation
	Info      string // the reason
	Who       string
	Identity  string        `json:",omitempty"` // as authenticated by the access policy
	Created   time.Time     // by the clock of the node that accepted the request
	Before    time.Duration `json:",omitempty"` // how long Who held the lock under earlier notes
}

// NoteOf returns the note of a hold, if it has one.
func NoteOf(h *fsm.HolderView) (n Note, ok bool) {
	if h.Session != 0 || h.Label != "" || !strings.HasPrefix(h.Owner, "{") {
		return n, false
	}
	err := json.Unmarshal([]byte(h.Owner), &n)
	return n, err == nil && n.Who != ""
}

// String encodes the note as a key's value.
func (n *Note) String() string {
	text, err := json.Marshal(n)
	if err != nil {
		panic("lockapi: " + err.Error()) // Created comes from a node's clock, so it is in range
	}
	return string(text)
}

// Holder returns the holder's name for display, with its identity if that differs.
func (n *Note) Holder() string {
	if n.Identity != "" && n.Identity != n.Who {
		return n.Who + " (" + n.Identity + ")"
	}
	return n.Who
}

// Why returns the reason for the hold, if known.
func (n *Note) Why() string {
	if n.Operation == NoteByHand {
		return n.Info
	}
	return cmp.Or(n.Info, strings.Replace(n.Operation, "OperationType", "terraform ", 1))
}

// SamePerson reports whether two notes belong to the same person, who can change and release both
// locks.
func (n *Note) SamePerson(as *Note) bool { return n.Who == as.Who && n.Identity == as.Identity }
