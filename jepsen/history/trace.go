package history

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
)

// An Attempt is one acquire of a lock, as the client saw it. All times come from HostClock.
type Attempt struct {
	Hold // From and To are 0 if the client never held the lock

	By        string `json:"by"` // the protocol and the client's usage pattern
	Requested int64  `json:"asked"`
	// Left is when the client gave up or finished releasing. A client without the lock waits in the
	// queue until then.
	Left int64 `json:"left"`
	// NoExpiry means that the lock never expires.
	NoExpiry bool `json:"endless,omitempty"`
	// Unconditional means that the release ends the lock regardless of its holder.
	Unconditional bool `json:"blunt,omitempty"`
	// Shared means that other shared holders can overlap with this one.
	Shared bool `json:"shared,omitempty"`
	// Converted means that the client upgraded or downgraded a hold, which bypasses the queue.
	Converted bool `json:"converted,omitempty"`
	// With is the other lock of an atomic acquire of two. A forced release of either ends both.
	With string `json:"with,omitempty"`
	// Lost means that the client reported the loss of the lock. Not all clients record it.
	Lost bool `json:"lost,omitempty"`
	// Revision means that Token is an etcd revision, which is not unique across names.
	Revision bool `json:"revision,omitempty"`
	// TTL is the longest that the client can rely on the lock without a response. It matters only
	// after a StateLoss.
	TTL int64 `json:"ttl,omitempty"`
	// Job names the job that the hold is a run of, and Slot is its slot, in nanoseconds since 1970.
	// Succeeded means that the service acknowledged the run's success.
	Job       string `json:"job,omitempty"`
	Slot      int64  `json:"slot,omitempty"`
	Succeeded bool   `json:"succeeded,omitempty"`
	// Person is the unique name under which the client requested a manual hold. Settled means that
	// the service had refused or freed that hold by Left.
	Person  string `json:"person,omitempty"`
	Settled bool   `json:"settled,omitempty"`
}

// Covers reports whether an event on the lock name, or on all locks if that is "", affects the
// attempt's grant.
func (t *Attempt) Covers(name string) bool { return name == "" || name == t.Name || name == t.With }

// An Event is a concurrent action by an operator or an intruder, or a fault.
type Event struct {
	What string    `json:"what"`
	Name string    `json:"name,omitempty"` // the affected lock; "" for all
	By   string    `json:"by,omitempty"`   // the affected clients, if it is a fault of theirs
	From int64     `json:"from"`
	To   int64     `json:"to"`
	Kind EventKind `json:"kind,omitempty"`
}

// An EventKind describes an Event's effect on the locks.
type EventKind string

// Event kinds. Events without one only provide context in findings.
const (
	Forced    EventKind = "forced"    // the current holder can lose the lock
	Forbidden EventKind = "forbidden" // an unauthorized request succeeded
	Healthy   EventKind = "calm"      // a quorum is up and reachable by the clients
	Restored  EventKind = "restored"  // later grants are missing from the restored backup
	Paused    EventKind = "paused"    // a client process is stopped
	Killed    EventKind = "killed"    // a client process is dead, but its sessions might not have expired
	// Partitioned means that a client process reaches no node. Its requests can arrive later.
	Partitioned EventKind = "partitioned"
	// OwnReleaseSeen means that a client released a lock that no other client uses, and then found
	// it held, in the same session.
	OwnReleaseSeen EventKind = "own release seen"
)

var eventKinds = []EventKind{
	Forced, Forbidden, Healthy, Restored, Paused, Killed, Partitioned, OwnReleaseSeen,
}

// A Listed is a person's hold that a linearizable read returned between From and To.
type Listed struct {
	Person string `json:"person"`
	From   int64  `json:"from"`
	To     int64  `json:"to"`
}

// A Trace combines the records of all clients that contend for the same locks.
type Trace struct {
	Attempts []Attempt `json:"turns"`
	Events   []Event   `json:"acts"`
	// Quiet lists the locks that are requested only now and then.
	Quiet  []string    `json:"quiet,omitempty"`
	Listed []Listed    `json:"listed,omitempty"`
	IDs    []ID        `json:"ids,omitempty"`
	Losses []StateLoss `json:"losses,omitempty"` // oldest first
	// Writes went to one fenced resource per lock, in this order.
	Writes []Use `json:"writes,omitempty"`
	// Probes counts, by kind of client, the checks that would have recorded an OwnReleaseSeen.
	Probes map[string]int `json:"probes,omitempty"`
	// Replays are extensions and releases of holds that had ended.
	Replays []Use `json:"replays,omitempty"`
}

// Holds returns the holds of the attempts that succeeded.
func (s *Trace) Holds() (holds []Hold) {
	for i := range s.Attempts {
		if s.Attempts[i].From > 0 {
			holds = append(holds, s.Attempts[i].Hold)
		}
	}
	return holds
}

// SaveTrace writes a trace as JSON.
func SaveTrace(w io.Writer, s *Trace) error { return json.NewEncoder(w).Encode(s) }

// LoadTrace reads and validates the output of SaveTrace.
func LoadTrace(r io.Reader) (s Trace, err error) {
	text, err := io.ReadAll(r)
	if err != nil {
		return Trace{}, err
	}
	fields, err := decodeRecord(text, &s)
	if err != nil {
		return Trace{}, err
	}
	attempts, _ := fields.get("turns").([]any)
	for i, attempt := range attempts {
		given, _ := attempt.(ednMap)
		if err := s.Attempts[i].validate(given); err != nil {
			return Trace{}, fmt.Errorf(`element %d of "turns": %w`, i, err)
		}
	}
	for i, e := range s.Events {
		if e.Kind != "" && !slices.Contains(eventKinds, e.Kind) {
			return Trace{}, fmt.Errorf(`element %d of "acts": unknown kind %q: want one of %q`, i, e.Kind, eventKinds)
		}
	}
	return s, nil
}

// validate checks an attempt that was decoded from fields.
func (t *Attempt) validate(fields ednMap) error {
	switch {
	case t.Name == "" || fields.get("asked") == nil || fields.get("left") == nil:
		return errors.New(`an attempt needs "name", "asked" and "left"`)
	case t.From == 0 && t.To != 0:
		return errors.New(`"from" is 0, which means that the client never held the lock, but "to" is not`)
	}
	return t.Hold.validate(fields)
}
