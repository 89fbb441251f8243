package api

// A ChangeKind says what happened to a name.
type ChangeKind uint8

const (
	_ ChangeKind = iota
	// ChangeGranted: the name was acquired or re-entered.
	ChangeGranted
	// ChangeEnded: a grant has ended; Reason says why.
	ChangeEnded
	// ChangeExtended: a grant's deadline has moved. Only a value hold's can move earlier.
	ChangeExtended
	// ChangeQueued: a waiter has joined the queue.
	ChangeQueued
	// ChangeLeft: a waiter has left the queue; Reason is StatusOK if it was granted.
	ChangeLeft
	// ChangeMessage: a Write has published Message on the channel Name. No lock has changed.
	ChangeMessage
	// ChangeLine: a waiter might have begun or ceased to block later requests for the name,
	// because it is absent or has returned.
	ChangeLine
	// ChangeStored: the holder with Token has stored or deleted the name's value.
	ChangeStored
)

// HasParty reports whether changes of this kind describe a grant or a wait.
func (k ChangeKind) HasParty() bool { return k < ChangeMessage }

// String returns the kind as one word.
func (k ChangeKind) String() string {
	words := [...]string{
		ChangeGranted: "granted", ChangeEnded: "ended", ChangeExtended: "extended", ChangeQueued: "queued",
		ChangeLeft: "left", ChangeMessage: "message", ChangeLine: "line", ChangeStored: "stored",
	}
	if int(k) < len(words) {
		return words[k]
	}
	return ""
}

// A Change is what an entry did to one name. Replaying all changes yields every holder and waiter.
type Change struct {
	Index   Index // of the entry
	At      Instant
	Kind    ChangeKind
	Reason  Status // ChangeEnded, ChangeLeft
	Name    string
	Session SessionID // of the holder or waiter; ReservedSession if sessionless
	Label   string    // of the session
	Owner   string    // printable; a long value is truncated
	ByValue bool      // it is a value hold
	Mode    Mode
	Permits Permits
	// Unheld marks a change to the queue of a name that has no holder, other than a plain handoff.
	// That can flip the name's Availability. Remote clients do not receive this field.
	Unheld bool
	// Rewritten marks a value hold that has ended or been extended because a WritePut has replaced
	// its value, even with an equal one. Remote clients do not receive this field.
	Rewritten bool
	// Identity and Alias describe a party without a session. They are the Identity and the Label of
	// its HolderView; an etcd client's lease is unknown once its key has been deleted. Remote
	// clients do not receive these fields.
	Identity, Alias string

	Grant GrantID  // of a grant
	Token Token    // of its hold
	Until Instant  // when MaxHold ends it; 0 means never
	Turn  WaiterID // of a wait: its arrival order

	Message string // of a ChangeMessage: any bytes, never truncated
}
