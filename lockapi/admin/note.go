package admin

import (
	"cmp"
	"encoding/json"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// The Operations of a [Note], apart from Terraform's.
const (
	NoteByHand = "hold" // a person holds the lock manually
	NoteRun    = "run"  // a process holds the lock for a person or a pipeline: see RunOwner
	// NoteDetached is a hold that a process has left for another to resume.
	NoteDetached = "detached"
)

// A Note says who holds a lock, and why. A lock without a session is a key whose value is a Note in
// JSON. Terraform describes its state locks in the same format, and shows the holder's note to a
// user who is locked out. A session's note is its owner: see RunOwner and NotedOwner.
type Note struct {
	// KeyHash is api.HashHoldKey of a manual hold's key. The state machine expects it first.
	KeyHash   string `json:",omitempty"`
	ID        string // the Terraform run; empty for a manual hold
	Operation string // NoteByHand, NoteRun, NoteDetached, or the Terraform operation
	Info      string // the reason
	Who       string
	Identity  string        `json:",omitempty"` // as authenticated by the access policy
	Created   time.Time     // by the clock of the node that accepted the request
	Before    time.Duration `json:",omitempty"` // how long Who held the lock under earlier notes
}

// OwnerPrefix starts the owners that a client generates. An application's owner cannot have it.
const OwnerPrefix = "~"

const (
	runMark, runSeparator = "for ", ": "
	// runWhoMax leaves most of an owner for the reason, which is often a URL.
	runWhoMax = 48
)

// RunOwner returns the owner that describes a process's hold, as in "for anna: release 4.2". Every
// backend and every listing supports an owner. It is truncated to api.OwnerSizeMax bytes.
func RunOwner(who, why string) string {
	owner := runMark + truncate(strings.ReplaceAll(who, runSeparator, " "), runWhoMax)
	if why != "" {
		owner += runSeparator + why
	}
	return truncate(owner, api.OwnerSizeMax)
}

// NotedOwner appends a RunOwner to a generated owner, as in "~1.7 for anna: release 4.2". The
// result is as unique as generated, so acquires with equal notes do not re-enter each other's
// locks. It is truncated to api.OwnerSizeMax bytes.
func NotedOwner(generated, who, why string) string {
	return truncate(generated+" "+RunOwner(who, why), api.OwnerSizeMax)
}

// ShownOwner returns an owner without the part that a client generated. That leaves the note of a
// NotedOwner, and nothing of another generated owner.
func ShownOwner(owner string) string {
	if !strings.HasPrefix(owner, OwnerPrefix) {
		return owner
	}
	return strings.TrimPrefix(withoutGenerated(owner), runMark+runSeparator) // a reason without a name
}

func withoutGenerated(owner string) string {
	if !strings.HasPrefix(owner, OwnerPrefix) {
		return owner
	}
	if _, note, _ := strings.Cut(owner, " "); strings.HasPrefix(note, runMark) {
		return note
	}
	return ""
}

// truncate returns at most size bytes of valid UTF-8, without NUL.
func truncate(text string, size int) string {
	const mark = "…"
	if len(text) > size {
		text = text[:size-len(mark)] + mark
	}
	return strings.ToValidUTF8(strings.ReplaceAll(text, "\x00", ""), "")
}

// NoteOf returns the note of a hold, if it has one.
func NoteOf(h *api.HolderView) (n Note, ok bool) {
	if text, isRun := strings.CutPrefix(withoutGenerated(h.Owner), runMark); isRun && h.Label != "" {
		n.Operation = NoteRun
		n.Who, n.Info, _ = strings.Cut(text, runSeparator)
		return n, true
	}
	if h.Session != 0 || h.Label != "" {
		return n, false
	}
	if d := api.ParseDetached(h.Owner); d.KeyHash != "" {
		return detachedNote(d), true
	}
	if !strings.HasPrefix(h.Owner, "{") {
		return n, false
	}
	var decoded Note // it escapes to the heap, which n would do for every hold of a listing
	err := json.Unmarshal([]byte(h.Owner), &decoded)
	return decoded, err == nil && decoded.Who != ""
}

// detachedNote names the process that detached a hold, unless its grant had a note.
func detachedNote(d api.Detached) Note {
	by, _ := NoteOf(&api.HolderView{Label: cmp.Or(d.Label, "a client"), Owner: d.Owner})
	n := Note{Operation: NoteDetached, Who: cmp.Or(by.Who, d.Label, "a client"), Info: "detached for a worker"}
	if by.Info != "" {
		n.Info = by.Info + " (" + n.Info + ")"
	}
	return n
}

// OwnerOf decodes a hold's owner for a structured interface. It returns either the owner that the
// application gave, or the hold's note, or neither if lockd has generated the owner.
func OwnerOf(h *api.HolderView) (owner string, n Note) {
	if h.IsMinHold() {
		return "", Note{}
	}
	isExplicit := h.Session != api.ReservedSession && !strings.HasPrefix(h.Owner, OwnerPrefix)
	if n, ok := NoteOf(h); ok && !isExplicit {
		return "", n
	}
	return ShownOwner(h.Owner), Note{}
}

// String encodes the note as a key's value.
func (n *Note) String() string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false) // a note that exceeds api.ShownSizeMax cannot be decoded from a listing
	if err := encoder.Encode(n); err != nil {
		panic("lockapi: " + err.Error()) // Created comes from a node's clock, so it is in range
	}
	return strings.TrimSuffix(text.String(), "\n")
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
	if n.Operation == NoteByHand || n.Operation == NoteRun {
		return n.Info
	}
	return cmp.Or(n.Info, strings.Replace(n.Operation, "OperationType", "terraform ", 1))
}

// SameHolder reports whether two notes have the same hold key and identity. Clients of the first
// release send no key, so only their holds are told apart by name.
func (n *Note) SameHolder(as *Note) bool {
	return n.KeyHash == as.KeyHash && n.Identity == as.Identity && (n.KeyHash != "" || n.Who == as.Who)
}
