package admin

import (
	"cmp"
	"encoding/json"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm"
)

// NoteByHand is the Operation of a lock that a person holds: see [Note].
const NoteByHand = "hold"

// A Note is what a lock says of itself that belongs to no session: whose it is, and why. Such a lock is a key, and its value is a Note in JSON. Terraform
// describes the locks of its states in the same form, and shows that of somebody else to its user.
type Note struct {
	ID        string // of the run of Terraform; empty for a lock by hand, which nobody frees by an ID
	Operation string // NoteByHand, or what Terraform does
	Info      string // why
	Who       string
	Identity  string        `json:",omitempty"` // in the cluster's policy, which has said so
	Created   time.Time     // as the clock of the node had it, which accepted the request
	Before    time.Duration `json:",omitempty"` // how long Who had the lock with earlier notes
}

// NoteOf returns the note of a hold, if it has one.
func NoteOf(h *fsm.HolderView) (n Note, ok bool) {
	if h.Session != 0 || h.Label != "" || !strings.HasPrefix(h.Owner, "{") {
		return n, false
	}
	err := json.Unmarshal([]byte(h.Owner), &n)
	return n, err == nil && n.Who != ""
}

// String is the note as the value of a key.
func (n *Note) String() string {
	text, err := json.Marshal(n)
	if err != nil {
		panic("lockapi: " + err.Error()) // its time is a node's own
	}
	return string(text)
}

// Holder is who holds the lock, for people. It names an identity if that has called itself otherwise.
func (n *Note) Holder() string {
	if n.Identity != "" && n.Identity != n.Who {
		return n.Who + " (" + n.Identity + ")"
	}
	return n.Who
}

// Why is why; "" if that is not known.
func (n *Note) Why() string {
	if n.Operation == NoteByHand {
		return n.Info
	}
	return cmp.Or(n.Info, strings.Replace(n.Operation, "OperationType", "terraform ", 1))
}

// SamePerson tells whether two notes are of one person, who may change and free both locks.
func (n *Note) SamePerson(as *Note) bool { return n.Who == as.Who && n.Identity == as.Identity }
