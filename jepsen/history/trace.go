package history

import (
	"encoding/json"
	"io"
)

// An Attempt is one acquire of a lock, as the client saw it. All times come from HostClock.
type Attempt struct {
	Client    int    `json:"client"`
	By        string `json:"by"` // the protocol and the client's usage pattern
	Name      string `json:"name"`
	Token     uint64 `json:"token,omitempty"` // 0 if the client gets none
	Requested int64  `json:"asked"`
	// From and To bound the interval in which the client considered the lock held: from the
	// response until it sent the release, was notified of the loss, or its lease expired. Both are
	// 0 if it never held the lock.
	From int64 `json:"from,omitempty"`
	To   int64 `json:"to,omitempty"`
	// Left is when the client gave up or finished releasing. A client without the lock waits in the
	// queue until then.
	Left int64 `json:"left"`
	// NoExpiry means that the lock never expires.
	NoExpiry bool `json:"endless,omitempty"`
	// Unconditional means that the release ends the lock regardless of its holder.
	Unconditional bool `json:"blunt,omitempty"`
	// Shared means that other shared holders can overlap with this one.
	Shared bool `json:"shared,omitempty"`
}

// An Event is a concurrent action by an operator or an intruder, or a fault.
type Event struct {
	What string    `json:"what"`
	Name string    `json:"name,omitempty"` // the affected lock; "" for all
	From int64     `json:"from"`
	To   int64     `json:"to"`
	Kind EventKind `json:"kind,omitempty"`
}

// An EventKind describes an Event's effect on the locks.
type EventKind string

// Event kinds. Events of any other kind only provide context in findings.
const (
	Forced    EventKind = "forced"    // the current holder can lose the lock
	Forbidden EventKind = "forbidden" // an unauthorized request succeeded
	Healthy   EventKind = "calm"      // a quorum is up and reachable by the clients
	Restored  EventKind = "restored"  // later grants are missing from the restored backup
)

// A Trace combines the records of all clients that contend for the same locks.
type Trace struct {
	Attempts []Attempt `json:"turns"`
	Events   []Event   `json:"acts"`
}

// SaveTrace writes a trace as JSON.
func SaveTrace(w io.Writer, s *Trace) error { return json.NewEncoder(w).Encode(s) }

// LoadTrace reads the output of SaveTrace.
func LoadTrace(r io.Reader) (s Trace, err error) {
	err = json.NewDecoder(r).Decode(&s)
	return s, err
}
