package api

// A SessionView is the beginning of what one session holds and waits for.
type SessionView struct {
	Session SessionID
	Label   string
	Holds   []string   // names, by grant
	Waits   []WaitView // by seq
}

// A WaitView is a waiting acquire.
type WaitView struct {
	Specs   []LockSpec
	Waiting Duration
}

// A HeldView is one name of a grant.
type HeldView struct {
	LockSpec
	Token Token
}

// A SessionSummary says how much a session holds and when it expires.
type SessionSummary struct {
	ID           SessionID
	Label        string
	Identity     string // see Command.Identity
	Holds, Waits uint32 // held names; queue entries
	TTL          Duration
	Left         Duration // until it expires unless renewed; negative if overdue
}

// A ClientView is one session in a listing.
type ClientView struct {
	SessionSummary
	Age Duration
	// HoldNames and WaitNames are the first few names that the session holds and waits for.
	HoldNames, WaitNames []string
}

// A ClientFilter selects the sessions to list.
type ClientFilter struct {
	Identity string // "" matches any
	Label    string // a substring; "" matches any
}

// An IdentityView is one identity's usage of each limited resource.
type IdentityView struct {
	Name   string
	Quotas []Quota
}

// A Quota is an identity's usage of a resource, and its current allowance.
type Quota struct {
	Resource      string
	Used, Allowed int
}
