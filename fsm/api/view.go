package api

import "github.com/lockd-io/lockd/fsm/internal/codec"

// LockView is the state of one name.
type LockView struct {
	Name    string
	Kind    Kind    // 0 if the name is idle; KindSemaphore while any permit is held or awaited
	Limit   Permits // of a semaphore: the lowest that its holders stated; otherwise 0
	Holds   uint32  // total; Holders lists the first ListedMax
	Waits   uint32  // total; Waiters lists the first ListedMax
	Holders []HolderView
	// Waiters includes the first that is not skipped. If that is beyond the end of a truncated
	// list, it replaces the last, and its Position is an upper bound.
	Waiters []WaiterView

	// PermitsHeld is the sum over all holders, listed or not.
	PermitsHeld Permits
	// OnlyLimits is set if a semaphore's holders state so many different limits that a request must
	// state one of these, or wait.
	OnlyLimits []Permits

	// Set only when a single name is requested.
	WaitChain []Link // what keeps it held, if a holder is waiting for another lock
	Stored    Stored // its stored value, even while it is free
}

// NotRecorded is a view's Held or Waiting if the backend does not know when that began. Redis and
// etcd store no such time.
const NotRecorded Duration = -1

// HolderView is one hold of a name. Session is 0 if it belongs to no session.
type HolderView struct {
	Session SessionID
	Label   string // the session's label, or an etcd client's lease
	// Identity is the party charged for the hold: see Command.Identity.
	Identity string
	Owner    string // printable; a long value is truncated
	ByValue  bool   // it is a value hold
	Value    string // raw bytes; only in a node's own view
	Manual   bool   // the value is a manual hold's or a Terraform lock's, not a Redis key's; only in a node's own view
	Mode     Mode
	Permits  Permits
	Count    uint32 // grants in the hold
	Token    Token
	Held     Duration // since the hold's first grant, or NotRecorded
	Expires  Duration // until the session, lease or MaxHold ends, whichever is first
	Listens  bool     // it accepts recalls
	Recalled bool     // it has been recalled
}

// Ends reports whether the hold expires unless it is renewed.
func (h *HolderView) Ends() bool { return h.Expires < KeyTTLMax }

// IsMinHold reports whether the hold is the remainder of a MinHold, whose client released the name
// or died.
func (h *HolderView) IsMinHold() bool {
	return h.Session == ReservedSession && h.Label == codec.MinHoldLabel
}

// WaiterView is one entry in a name's queue.
type WaiterView struct {
	Session  SessionID
	Label    string
	Owner    string
	Mode     Mode
	Permits  Permits
	Position uint32   // from 1
	Waiting  Duration // or NotRecorded
	// Disconnected means that its client's connection has ended. It is not granted until the client
	// returns.
	Disconnected bool
	// Skipped means that later requests go first: it has been disconnected for fsm.DisconnectGrace,
	// or has recently asked for a semaphore with at most half of the holders' limit.
	Skipped bool
	// Reenters means that its owner holds this name, and waits only for its others. It blocks no
	// request here.
	Reenters bool

	// Only in a node's own view.
	Within []SessionID // sessions of the enclosing grants: see Command.Within
}
