package overview

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
)

// A Page is one viewer's response to GET /v1/overview. Times are in milliseconds of machine time,
// so that a page changes only when something happens. Numbers that can exceed 2^53 are decimal
// strings. The lists are never null.
type Page struct {
	Now      int64     `json:"now_ms"`
	Seconds  int       `json:"-"`                 // how long rates have been measured
	Problem  string    `json:"problem,omitempty"` // why the locks are missing: the state is untrusted
	Cluster  Cluster   `json:"cluster"`
	Nodes    []Member  `json:"nodes"`
	Totals   Totals    `json:"totals"`
	Trends   Trends    `json:"trends"`
	Locks    []Lock    `json:"locks"`    // the busiest, the most contended, and those in wait chains
	Sessions []Session `json:"sessions"` // those that hold and wait for the most locks
	Chosen   *Detail   `json:"chosen"`   // the lock that ?lock= names, or null
	May      Rights    `json:"may"`

	Findings []diagnose.Finding `json:"findings"` // the most severe ones

	// These are the applications' problems, not the cluster's, so they are not findings: lockd
	// doctor and the alerts ignore them.
	Deadlocks []Contention `json:"deadlocks"`  // newest first
	LongWaits []Contention `json:"long_waits"` // longest first
	Omitted   int          `json:"omitted"`    // findings, deadlocks and long waits beyond these lists

	Matches *Matches `json:"matches,omitempty"` // with ?lock=

	// Unconfirmed is set unless a quorum has just confirmed the node's state. Then the page shows
	// what the node last knew, and neither an empty list nor a zero proves anything.
	Unconfirmed *Unconfirmed `json:"unconfirmed,omitempty"`
	// Heartbeat is the time between a stream's messages: see SilenceMax.
	Heartbeat int64 `json:"heartbeat_ms"`
}

// Unconfirmed describes a page that is not current.
type Unconfirmed struct {
	// Age is the time since the last confirmation, or null if the process has had none.
	Age *int64 `json:"age_ms"`
}

// Matches lists the other locks in use whose names begin with the chosen name.
type Matches struct {
	Prefix string  `json:"prefix"` // the chosen name, without surrounding spaces
	Locks  []Match `json:"locks"`  // the first ones by name
	Count  int     `json:"count"`
	More   bool    `json:"more"` // the search has stopped early, so Count is a lower bound
}

// A Match is one of the Matches.
type Match struct {
	Name        string `json:"name"`
	HolderCount uint32 `json:"holder_count"`
	WaiterCount uint32 `json:"waiter_count"`
}

// A Contention describes a rejected deadlock or a long wait.
type Contention struct {
	Locks   []string `json:"locks"`
	Problem string   `json:"problem"`
	Remedy  string   `json:"remedy"`
}

// Cluster is the responding node's view of its cluster.
type Cluster struct {
	ID      string   `json:"id"`
	Node    string   `json:"node"`   // the responding node
	Leader  string   `json:"leader"` // "" while there is none
	Term    api.Term `json:"term"`
	Waiting string   `json:"waiting,omitempty"` // as in GET /v1/status

	Fleet *diagnose.Fleet `json:"fleet,omitempty"` // if the nodes manage their own membership
}

// A Member is a node of the cluster.
type Member struct {
	ID       string   `json:"id"`
	Address  string   `json:"address"`
	Voter    bool     `json:"voter"`
	Alive    bool     `json:"alive"`
	Zone     string   `json:"zone,omitempty"`
	Leaving  bool     `json:"leaving,omitempty"`
	Known    bool     `json:"known"` // the node has reported the fields below
	Term     api.Term `json:"term"`
	Behind   *uint64  `json:"behind"` // entries that others have applied and it has not; null if unconfirmed
	DiskFree int64    `json:"disk_free"`
	DiskSize int64    `json:"disk_size"`
	DiskLow  bool     `json:"disk_low"`
	Links    []Link   `json:"links,omitempty"` // to the other voters
}

// A Link is the network from one voter to another. It is rounded, so that it rarely changes.
type Link struct {
	To              string `json:"to"`
	RoundTripMillis int64  `json:"round_trip_ms"`
	LossPercent     int    `json:"loss_percent,omitempty"` // of round trips; 0 unless it is a finding
}

// Totals covers the whole cluster.
type Totals struct {
	Sessions int     `json:"sessions"`
	Locks    int     `json:"locks"`   // names that are held or waited for
	Held     int     `json:"held"`    // locks, counted once per grant
	Waiting  int     `json:"waiting"` // acquire requests
	Grants   float64 `json:"grants_per_s"`
}

// Trends has one value per step for the last five minutes, newest first. The lists are shorter if
// the node has not seen all of that time.
type Trends struct {
	Step     int64     `json:"step_ms"`
	Grants   []float64 `json:"grants_per_s"`
	Sessions []int     `json:"sessions"`  // the peak
	Held     []int     `json:"held"`      // likewise
	Waiting  []int     `json:"waiting"`   // likewise
	Commit   []float64 `json:"commit_ms"` // the leader's mean latency; 0 if unknown, or without entries
}

// A Who is a holder or a waiter.
type Who struct {
	Client  string        `json:"client"`         // its name, as in lockd ls
	Session api.SessionID `json:"session,string"` // 0 if it has none
	Label   string        `json:"label"`
	Owner   string        `json:"owner"` // or the reason, if it has a note
	Mode    string        `json:"mode"`
	Permits api.Permits   `json:"permits"`
	Since   int64         `json:"since_ms"`
	Within  []string      `json:"within,omitempty"` // sessions blocked by this wait, such as an outer lockd run

	// Disconnected reports that its connection has ended. A holder has it only in a Detail.
	Disconnected bool `json:"disconnected,omitempty"`
}

// A Holder describes one hold of a lock.
type Holder struct {
	Who
	Token api.Token `json:"token,string"`
	Ends  *int64    `json:"ends_ms"`         // only in a Detail, and only if the hold expires
	Start *Start    `json:"start,omitempty"` // only in a Detail

	Wanted bool `json:"wanted,omitempty"` // it has been recalled
}

// A Start is the wall-clock time at which a hold began. An outage does not move it.
type Start struct {
	At        int64 `json:"unix_ms"`
	OrEarlier bool  `json:"or_earlier,omitempty"` // the node does not know of outages before it started
}

// A Lock lists the first holders and waiters of a lock, with their total counts.
type Lock struct {
	Name        string      `json:"name"`
	Kind        string      `json:"kind"` // "" if it is free; see also KindUnknown
	Limit       api.Permits `json:"limit"`
	Grants      float64     `json:"grants_per_s"`
	HolderCount uint32      `json:"holder_count"`
	WaiterCount uint32      `json:"waiter_count"`
	Holders     []Holder    `json:"holders"`
	Waiters     []Who       `json:"waiters"`
	// PermitsHeld and PermitsFree count all of a semaphore's holders, listed or not.
	PermitsHeld api.Permits  `json:"permits_held,omitempty"`
	PermitsFree *api.Permits `json:"permits_free,omitempty"` // not on an unconfirmed page
	// Requested completes the sentence "NAME is ..." if a waiter has taken an unheld name.
	Requested string `json:"requested,omitempty"`
}

// A Detail is the lock that a viewer has chosen.
type Detail struct {
	Lock
	Recent     []Event `json:"recent"`      // newest first
	Timeline   []Span  `json:"timeline"`    // in the order in which they began
	Since      int64   `json:"since_ms"`    // the timeline lacks spans that ended earlier
	MayRelease bool    `json:"may_release"` // the viewer can revoke it
}

// A Span is a hold or a wait.
type Span struct {
	Client  string        `json:"client"`
	Session api.SessionID `json:"session,string"`
	Held    bool          `json:"held"`
	From    int64         `json:"from_ms"` // Detail.Since if its start is no longer known
	To      *int64        `json:"to_ms"`   // null while it lasts
	Reason  string        `json:"reason"`  // as in Event
}

// An Event is something that happened to a lock.
type Event struct {
	At      int64         `json:"at_ms"`
	Kind    string        `json:"kind"`   // granted, ended, extended, queued, left
	Reason  string        `json:"reason"` // for ended and left: a status, as in errors
	Client  string        `json:"client"`
	Session api.SessionID `json:"session,string"`
	Label   string        `json:"label"`
	Owner   string        `json:"owner"`
	Token   api.Token     `json:"token,string"`
}

// A Session lists the first locks that a session holds and waits for, with their total counts.
type Session struct {
	Client    string        `json:"client"`
	Session   api.SessionID `json:"session,string"`
	Label     string        `json:"label"`
	HoldCount int           `json:"hold_count"`
	WaitCount int           `json:"wait_count"`
	Holds     []string      `json:"holds"`
	Waits     []string      `json:"waits"`
}

// Rights describes what the viewer is allowed to do.
type Rights struct {
	Who      string `json:"who"`      // the viewer's identity; "" if anonymous
	Transfer bool   `json:"transfer"` // transfer leadership
	All      bool   `json:"all"`      // read all locks; otherwise the lists are filtered
	Login    bool   `json:"login"`    // present an auth token, which means nothing without a policy
}
