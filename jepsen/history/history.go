// Package history records the calls that clients made to a lock service and the responses. All
// clients run on one host, and all timestamps come from one clock. Nothing here is specific to
// lockd.
//
// A history is stored as JSON, one operation per line (Load, Save), and can be exported as EDN for
// Knossos and Elle (WriteEDN).
package history

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// Kind is the type of an operation.
type Kind string

// Operation kinds. Loss, Ended, Lapse and Kill are not client calls: they take effect at some point
// between Call and Return, or possibly never if their status is Unknown.
const (
	Open    Kind = "open"    // open a session
	Renew   Kind = "renew"   // renew the session
	Close   Kind = "close"   // end the session and release its locks
	Acquire Kind = "acquire" // acquire all of Wants, or none
	Release Kind = "release" // release Grant
	Extend  Kind = "extend"  // extend Grant's deadline
	Store   Kind = "store"   // store Value in the lock Wants[0], which Grant holds with token Tokens[0]
	Inspect Kind = "inspect" // read one lock; Holders and Value are the result
	Loss    Kind = "loss"    // Grant ended without a release
	Ended   Kind = "ended"   // the session ended without a close
	Detach  Kind = "detach"  // end Grant, and leave its lock to the detached hold Stage
	Lapse   Kind = "lapse"   // the detached hold Stage was withdrawn or revoked, if it existed
	Finish  Kind = "finish"  // end the ticket of Stage, whose locks are Wants, if it is still valid
	Kill    Kind = "kill"    // the session's process died, and might not have freed its ticket yet
)

// Status is what the client knows about an operation's effect.
type Status string

const (
	OK      Status = "ok"      // it took effect once
	Fail    Status = "fail"    // it had no effect; Code says why (but see NoSession)
	Unknown Status = "unknown" // it takes effect once, at any time after its call, or never
)

// Failure codes. Any other code is a rejection that implies nothing about who holds a lock.
const (
	Busy    = "busy"     // a try found the lock held, or a waiter ahead
	Timeout = "timeout"  // the service confirmed that the wait timed out
	NotHeld = "not_held" // the released grant is not held, or the resumed hold has ended
	// Abandoned marks an acquire that its client withdrew. The service confirmed that the acquire
	// does not hold the lock and never will, though it might have until then. If the status is
	// Unknown, the withdrawal got no response, and the acquire might still hold the lock.
	Abandoned = "abandoned"
	// Unavailable means that no node accepted the operation, so it does not prove that the session
	// is alive.
	Unavailable = "unavailable"
	// NoSession means that the session has ended. The operation might have taken effect earlier: a
	// retry gets this code either way.
	NoSession = "no_session"
)

// checkedCodes are the codes that the checkers verify.
var checkedCodes = []string{Busy, Timeout, NotHeld, Abandoned, NoSession}

// Mode is a lock mode.
type Mode string

const (
	Exclusive Mode = "exclusive"
	Shared    Mode = "shared"
	Permits   Mode = "permits"
)

// A TokenOrder is what a service promises about its fencing tokens. Without one, they must be in
// one sequence among the locks that are acquired together, and wherever positions order them.
type TokenOrder string

// Token orders. Each includes the earlier ones.
const (
	// PerName means that a token exceeds the earlier ones of its lock. An acquire of several locks
	// can draw their tokens one at a time, so a concurrent reader, or holder of permits, can come
	// before it on one lock and after it on another.
	PerName TokenOrder = "per_name"
	// AcrossNames means that a token exceeds all that were returned before its acquire was called.
	AcrossNames TokenOrder = "across_names"
	// InSequence means that each grant draws all its tokens from one sequence, in one step.
	InSequence TokenOrder = "in_sequence"
)

// A LockSpec specifies one lock of an acquire.
type LockSpec struct {
	Name    string `json:"name"`
	Mode    Mode   `json:"mode"`
	Permits uint32 `json:"permits,omitempty"`
	Limit   uint32 `json:"limit,omitempty"` // semaphore size
}

// A Holder is one hold that an Inspect saw.
type Holder struct {
	Session uint64 `json:"session"`
	Owner   string `json:"owner,omitempty"`
	Mode    Mode   `json:"mode"`
	Permits uint32 `json:"permits,omitempty"`
	Token   uint64 `json:"token,omitempty"` // 0 if not reported
	Stage   uint64 `json:"stage,omitempty"` // of a parked grant: its Ticket.Key; 0 if not reported
}

// A Position locates an event in the order that the service claims to have executed.
type Position struct {
	Index uint64 `json:"index"`
	Order uint32 `json:"order,omitempty"` // 1-based order within Index
}

// Compare returns a negative number if p is before q, a positive number if it is after q, and 0 if
// they are equal.
func (p Position) Compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Index, q.Index), cmp.Compare(p.Order, q.Order))
}

// String formats the position as index.order.
func (p Position) String() string { return fmt.Sprintf("%d.%d", p.Index, p.Order) }

// An Op is one operation. The fields after Status are meaningful only if it is not Unknown.
type Op struct {
	ID      int        `json:"id"`
	Client  int        `json:"client"`         // a client has one operation in flight at a time
	Node    string     `json:"node,omitempty"` // the node that received the call
	Kind    Kind       `json:"kind"`
	Session uint64     `json:"session,omitempty"`
	Owner   string     `json:"owner,omitempty"` // within the session; holds are reentrant per owner
	Wants   []LockSpec `json:"wants,omitempty"`
	Wait    int64      `json:"wait,omitempty"`  // nanoseconds; 0 for a try, negative to wait forever
	TTL     int64      `json:"ttl,omitempty"`   // nanoseconds
	Grant   uint64     `json:"grant,omitempty"` // the result of an acquire, otherwise the grant operated on
	Name    string     `json:"name,omitempty"`  // inspect
	Value   string     `json:"value,omitempty"` // store, inspect: the lock's value; "" for none

	// Stage identifies a detached hold, in place of its secret ticket. Each detach has its own. An
	// acquire with a Stage resumes that hold.
	Stage   uint64 `json:"stage,omitempty"`
	MaxHold int64  `json:"max_hold,omitempty"` // detach: the hold may expire after these nanoseconds
	Frees   bool   `json:"frees,omitempty"`    // release, loss: it also ends the resumed hold
	// Parks means that a detach has the rules of lockd's feature level 3. Any grant then changes
	// hands: its holder is either the detached hold or the resumer, whose duplicates are busy even
	// after MaxHold. Otherwise only one exclusive lock can be detached, and a resumer joins the
	// hold.
	Parks bool `json:"parks,omitempty"`
	// Follows makes a detach a handoff. It is the stage that Grant has resumed, whose ticket stays
	// valid until the new one is resumed.
	Follows uint64 `json:"follows,omitempty"`
	// Withdrawn means that a lapse has no effect if a ticket before that of Stage is still valid.
	Withdrawn bool `json:"withdrawn,omitempty"`

	Call   int64  `json:"call"`             // nanoseconds
	Return int64  `json:"return,omitempty"` // 0 if it never returned
	Status Status `json:"status"`

	Code    string   `json:"code,omitempty"`
	Tokens  []uint64 `json:"tokens,omitempty"` // in the order of Wants; empty if the service has no tokens
	Count   uint32   `json:"count,omitempty"`  // the owner's hold count for a single lock; 0 if not reported
	Holders []Holder `json:"holders,omitempty"`
	// Queued is where the wait began, and At is where the operation took effect. They are nil if
	// the service does not report positions.
	Queued *Position `json:"queued,omitempty"`
	At     *Position `json:"at,omitempty"`
	// Disconnected is set if the service reports that the client's connection ended during the
	// wait. The service need not have granted a free lock to it, or have served it in order.
	Disconnected bool `json:"disconnected,omitempty"`
	// TokenOrder is the promise about Tokens. It must be the same in all acquires with tokens.
	TokenOrder TokenOrder `json:"token_order,omitempty"`
}

// End returns the time by which the operation has taken effect, or MaxInt64 if it is
// unknown.
func (o *Op) End() int64 {
	if o.Status == Unknown || o.Return == 0 {
		return math.MaxInt64
	}
	return o.Return
}

// Indeterminate reports whether the operation might have had an effect that its response does not
// show.
func (o *Op) Indeterminate() bool {
	return o.Status == Unknown || o.Status == Fail && o.Code == NoSession
}

// UsesGrant reports whether the operation applies to the grant of an earlier acquire.
func (o *Op) UsesGrant() bool {
	return o.Kind == Release || o.Kind == Extend || o.Kind == Store || o.Kind == Loss || o.Kind == Detach
}

// IsCall reports whether a client made the operation, as opposed to something that happened.
func (o *Op) IsCall() bool {
	return o.Kind != Loss && o.Kind != Ended && o.Kind != Lapse && o.Kind != Kill
}

// Resumes reports whether the operation is an acquire that presents a detached hold's ticket.
func (o *Op) Resumes() bool { return o.Kind == Acquire && o.Stage != 0 }

// Names returns the names of the operation's locks.
func (o *Op) Names() []string {
	if o.Kind == Inspect {
		return []string{o.Name}
	}
	names := make([]string, len(o.Wants))
	for i := range o.Wants {
		names[i] = o.Wants[i].Name
	}
	return names
}

// A History is a list of operations in any order.
type History []Op

// Sort sorts the operations by call time.
func (h History) Sort() {
	slices.SortStableFunc(h, func(a, b Op) int {
		return cmp.Or(cmp.Compare(a.Call, b.Call), cmp.Compare(a.ID, b.ID))
	})
}

// TokenOrder returns the promise about tokens in a valid history, or "" if it has none.
func (h History) TokenOrder() TokenOrder {
	for i := range h {
		if h[i].TokenOrder != "" {
			return h[i].TokenOrder
		}
	}
	return ""
}

// Unclosed counts the sessions that were opened and that no client asked to close.
func (h History) Unclosed() int {
	open := make(map[uint64]bool)
	for i := range h {
		if h[i].Kind == Open && h[i].Status == OK {
			open[h[i].Session] = true
		}
	}
	for i := range h {
		if h[i].Kind == Close {
			delete(open, h[i].Session)
		}
	}
	return len(open)
}
