package api

// A SessionView is what one session holds and waits for, for a process that resumes it.
type SessionView struct {
	Session     SessionID
	Incarnation Incarnation
	Seen        EventID // the last acknowledged event
	Label       string
	TTL         Duration
	Expires     Duration // until the session expires unless renewed
	Grants      []GrantView
	Waits       []WaitView
}

// A GrantView is one of a session's grants, which can cover several names.
type GrantView struct {
	Grant GrantID
	Seq   Seq // of the acquire; 0 if another session sent it on behalf of this one
	Owner string
	Until Instant // when its MaxHold ends; 0 means never
	Since Instant // see Result.Since
	Names []HeldView
	Run   RunView // zero unless it is for a job
}

// A RunView is what a client needs to report the run of a grant.
type RunView struct {
	Job     string
	Token   Token
	Running Duration
	Slot    WallTime // 0 unless a tick started it
}

// A HeldView is one name of a grant. GrantView.Names is sorted by name, not in request order.
type HeldView struct {
	LockSpec
	Token Token
}

// A WaitView is a waiting acquire.
type WaitView struct {
	Seq      Seq
	Owner    string
	Specs    []LockSpec
	Need     uint32  // see Command.Need
	Converts GrantID // see Command.Converts
	MaxHold  Duration
	MinHold  Duration
	Job      string // that the grant will run, or ""
	Waiting  Duration
	Deadline Instant // when the wait times out; 0 means never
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
