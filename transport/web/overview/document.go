package overview

import (
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/transport/findings"
)

// A Page is what one viewer gets: the JSON of GET /v1/overview. Times are milliseconds of machine time, so that a page differs from the one before only if
// something has happened. Numbers that may exceed 2^53 are decimal strings. The lists are never null.
type Page struct {
	Now      int64     `json:"now_ms"`
	Seconds  int       `json:"-"`                 // for which changes were counted
	Problem  string    `json:"problem,omitempty"` // why there are no locks: the node cannot trust its state
	Cluster  Cluster   `json:"cluster"`
	Nodes    []Member  `json:"nodes"`
	Totals   Totals    `json:"totals"`
	Locks    []Lock    `json:"locks"`    // those with most traffic, those with the longest queues, and those in chains of waits
	Sessions []Session `json:"sessions"` // those that hold and wait for most
	Chosen   *Detail   `json:"chosen"`   // the lock of ?lock=, or null
	May      Rights    `json:"may"`

	Findings []findings.Finding `json:"findings"` // the first ones of GET /v1/findings
}

// Cluster is what the node that answers knows of its cluster.
type Cluster struct {
	ID      string   `json:"id"`
	Node    string   `json:"node"`   // which answers
	Leader  string   `json:"leader"` // "" while there is none
	Term    fsm.Term `json:"term"`
	Waiting string   `json:"waiting,omitempty"` // what is wrong with this node, as in GET /v1/status
}

// A Member is a node of the cluster.
type Member struct {
	ID       string   `json:"id"`
	Address  string   `json:"address"`
	Voter    bool     `json:"voter"`
	Alive    bool     `json:"alive"`
	Known    bool     `json:"known"` // it has told what follows
	Term     fsm.Term `json:"term"`
	Behind   uint64   `json:"behind"` // entries of the log that others have applied, and this node has not
	DiskFree int64    `json:"disk_free"`
	DiskSize int64    `json:"disk_size"`
	DiskLow  bool     `json:"disk_low"`
}

// Totals are those of the whole cluster.
type Totals struct {
	Sessions int     `json:"sessions"`
	Held     int     `json:"held"`    // names, once for each grant
	Waiting  int     `json:"waiting"` // acquires
	Grants   float64 `json:"grants_per_s"`
}

// A Who is a holder or a waiter.
type Who struct {
	Session fsm.SessionID `json:"session,string"` // 0 if it has none
	Label   string        `json:"label"`
	Owner   string        `json:"owner"`
	Mode    string        `json:"mode"`
	Permits fsm.Permits   `json:"permits"`
	Since   int64         `json:"since_ms"`
	Within  []string      `json:"within,omitempty"` // of a waiter: sessions that keep what they hold until it has the lock, as an outer lockd run does
}

// A Holder is a hold of a lock.
type Holder struct {
	Who
	Token fsm.Token `json:"token,string"`
	Ends  *int64    `json:"ends_ms"` // null unless it was chosen, or if it does not end by itself
}

// A Lock has the first holders and waiters of a name, and the numbers of all.
type Lock struct {
	Name        string      `json:"name"`
	Kind        string      `json:"kind"` // "" if it is free
	Limit       fsm.Permits `json:"limit"`
	Grants      float64     `json:"grants_per_s"`
	HolderCount uint32      `json:"holder_count"`
	WaiterCount uint32      `json:"waiter_count"`
	Holders     []Holder    `json:"holders"`
	Waiters     []Who       `json:"waiters"`
}

// A Detail is the lock that a viewer has chosen.
type Detail struct {
	Lock
	Recent     []Event `json:"recent"`      // the latest first
	MayRelease bool    `json:"may_release"` // the viewer may release it by force
}

// An Event is something that happened to a lock.
type Event struct {
	At      int64         `json:"at_ms"`
	What    string        `json:"what"` // granted, ended, extended, queued, left
	Why     string        `json:"why"`  // of ended and left, as in errors
	Session fsm.SessionID `json:"session,string"`
	Label   string        `json:"label"`
	Owner   string        `json:"owner"`
	Token   fsm.Token     `json:"token,string"`
}

// A Session has the first names that it holds and waits for, and the numbers of all.
type Session struct {
	Session   fsm.SessionID `json:"session,string"`
	Label     string        `json:"label"`
	HoldCount int           `json:"hold_count"`
	WaitCount int           `json:"wait_count"`
	Holds     []string      `json:"holds"`
	Waits     []string      `json:"waits"`
}

// Rights are what the viewer may do.
type Rights struct {
	Who      string `json:"who"`      // the viewer's identity; "" if he is not known
	Transfer bool   `json:"transfer"` // make another node the leader
	All      bool   `json:"all"`      // he may read all names; if not, the lists have only some
}
