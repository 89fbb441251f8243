package api

import (
	"math"

	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// A Blocker is who kept an acquire from a lock, at the moment when it was refused, timed out or was
// abandoned. It is for people, and has no credential.
//
// It is not replicated: a node adds it to a result after the entry has been applied and hashed. So
// the response to a retry has none, and neither has an event that is delivered again.
type Blocker struct {
	Name string
	Who  string
	Why  string // can be empty
	Role BlockerRole
	// For is how long it had held the lock, or waited for it.
	For Duration
	// Left is the rest of a hold that has a fixed end, or 0.
	Left Duration
}

// A BlockerRole says how a Blocker is in a request's way.
type BlockerRole uint8

const (
	_             BlockerRole = iota
	BlockerHolds              // it holds the lock
	BlockerWaits              // it is ahead in the queue
	BlockerWrites             // it is ahead in the queue, and is a writer, while the request is a reader's
)

// String returns the role as it appears in JSON.
func (r BlockerRole) String() string {
	switch r {
	case BlockerHolds:
		return "holder"
	case BlockerWrites:
		return "writer"
	default:
		return "waiter"
	}
}

// Blocker returns who was in the way of a StatusBusy, a StatusTimeout, or the wait that an
// OpAbandon has ended. It returns false if the result does not say.
func (r *Result) Blocker() (b Blocker, ok bool) {
	if r.blocker == "" {
		return b, false
	}
	x := codec.Coder[string]{In: r.blocker, Reads: true}
	b.code(&x) // a newer node can append fields
	if x.Bad {
		return Blocker{}, false
	}
	return b, true
}

// SetBlocker adds b to a result that has left the state machine.
func (r *Result) SetBlocker(b Blocker) {
	x := codec.Coder[string]{Out: make([]byte, 0, len(b.Name)+len(b.Who)+len(b.Why)+24)}
	b.code(&x)
	r.blocker = string(x.Out)
}

// DropBlocker leaves what is replicated of a result.
func (r *Result) DropBlocker() { r.blocker = "" }

func (b *Blocker) code(x *codec.Coder[string]) {
	x.Text(&b.Name, math.MaxInt32)
	x.Text(&b.Who, math.MaxInt32)
	x.Text(&b.Why, math.MaxInt32)
	codec.Number(x, &b.Role)
	codec.Number(x, &b.For)
	codec.Number(x, &b.Left)
}
