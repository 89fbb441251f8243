package history

import (
	"encoding/json"
	"io"
)

// A Turn is one attempt to acquire a lock, as the client saw it. All times come from HostClock.
type Turn struct {
	Client int    `json:"client"`
	By     string `json:"by"` // the protocol and the client's usage pattern
	Name   string `json:"name"`
	Token  uint64 `json:"token,omitempty"` // 0 if the client gets none
	Asked  int64  `json:"asked"`
	// From and To bound the interval in which the client believed that it held the lock: from the
	// response until it sent the release, was notified of the loss, or its lease expired. Both are
	// 0 if it never held the lock.
	From int64 `json:"from,omitempty"`
	To   int64 `json:"to,omitempty"`
	// Left is when the client gave up or finished releasing. A client without the lock waits in the
	// queue until then.
	Left int64 `json:"left"`
	// Endless means that the lock never expires.
	Endless bool `json:"endless,omitempty"`
	// Blunt means that the release ends the lock regardless of its holder.
	Blunt bool `json:"blunt,omitempty"`
	// Shared means that other shared holders can overlap with this one.
	Shared bool `json:"shared,omitempty"`
}

// An Act is a concurrent action by an operator or an intruder, or a fault.
type Act struct {
	What string  `json:"what"`
	Name string  `json:"name,omitempty"` // the affected lock; "" for all
	From int64   `json:"from"`
	To   int64   `json:"to"`
	Kind ActKind `json:"kind,omitempty"`
}

// An ActKind describes an Act's effect on the locks.
type ActKind string

// Act kinds. Acts of any other kind only provide context in findings.
const (
	Forced    ActKind = "forced"    // the current holder can lose the lock
	Forbidden ActKind = "forbidden" // an unauthorized request succeeded
	Calm      ActKind = "calm"      // a quorum is up and reachable by the clients
	Restored  ActKind = "restored"  // later grants are missing from the restored backup
)

// A Story combines the records of all clients that contend for the same locks.
type Story struct {
	Turns []Turn `json:"turns"`
	Acts  []Act  `json:"acts"`
}

// SaveStory writes a story as JSON.
func SaveStory(w io.Writer, s *Story) error { return json.NewEncoder(w).Encode(s) }

// LoadStory reads the output of SaveStory.
func LoadStory(r io.Reader) (s Story, err error) {
	err = json.NewDecoder(r).Decode(&s)
	return s, err
}
