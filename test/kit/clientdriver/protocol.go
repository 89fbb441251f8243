// Package clientdriver controls a lock client that runs in another process, in any language. That
// program reads requests from stdin and writes responses to stdout, one JSON object per line.
// test/conformance/PROTOCOL.md and docs/reference/jepsen-adapters.md specify them.
//
//	p, err := Start(Options{Command: []string{"node", "driver.js"}})
//	defer p.Kill()
//	features, err := p.Connect(ctx, []string{"127.0.0.1:7600"}, 2*time.Second)
//	grant, err := p.Acquire(ctx, Request{Locks: []Lock{{Name: "a"}}, WaitMillis: 500})
//	valid, err := grant.Check(ctx)
//
// The package knows nothing about lockd, so the program can be a client of any lock service.
package clientdriver

import (
	"errors"
	"strconv"
)

// An ID identifies a request to one program, and the grant that an acquire returns.
type ID int64

// Forever is the WaitMillis of an acquire that waits indefinitely.
const Forever = -1

// A Request is one line of the program's stdin. Fields that are zero are left out.
type Request struct {
	ID            ID       `json:"id"` // set by Send
	Op            string   `json:"op"`
	Endpoints     []string `json:"endpoints,omitempty"`
	TTLMillis     int64    `json:"ttl_ms,omitempty"`
	Locks         []Lock   `json:"locks,omitempty"`
	WaitMillis    int64    `json:"wait_ms,omitempty"` // 0 tries
	MaxHoldMillis int64    `json:"max_hold_ms,omitempty"`
	MinHoldMillis int64    `json:"min_hold_ms,omitempty"`
	Who           string   `json:"who,omitempty"`
	Why           string   `json:"why,omitempty"`
	Within        []ID     `json:"within,omitempty"`
	Candidate     string   `json:"candidate,omitempty"` // makes an acquire a campaign
	Work          bool     `json:"work,omitempty"`      // makes an acquire run a function until its release
	Ticket        string   `json:"ticket,omitempty"`    // of a discard; it makes an acquire a resume, which has no Locks
	Grant         ID       `json:"grant,omitempty"`
	Name          string   `json:"name,omitempty"`
	Value         string   `json:"value,omitempty"`
	Job           *Job     `json:"job,omitempty"`  // makes an acquire a tick
	Fail          string   `json:"fail,omitempty"` // makes a release raise this text in the running function
	Stop          bool     `json:"stop,omitempty"` // makes that failure a reaction to a request to stop

	// Hosts has the addresses of names, for connect and hosts. A name without any does not resolve.
	Hosts        map[string][]string `json:"hosts,omitempty"`
	LookupMillis int64               `json:"lookup_ms,omitempty"` // how long a lookup of these names takes

	Cluster           string `json:"cluster,omitempty"`            // the ID to which connect restricts the client
	BackgroundRelease bool   `json:"background_release,omitempty"` // makes connect turn that option on

	Fake   bool `json:"fake,omitempty"`   // makes connect create a client of the program's in-memory fake
	Client int  `json:"client,omitempty"` // which client of the fake, or of the contract table

	Step *Step `json:"step,omitempty"`
}

// A Step is what one caller does in a scenario of the contract table. A nil duration is not passed
// to the library.
type Step struct {
	Caller        string `json:"caller"`
	Verb          string `json:"verb"`
	Form          string `json:"form,omitempty"`  // of an acquire
	Hold          string `json:"hold,omitempty"`  // names an acquire's result, for later steps
	Locks         []Lock `json:"locks,omitempty"` // with the table's modes
	TimeoutMillis *int64 `json:"timeout_ms,omitempty"`
	MaxHoldMillis *int64 `json:"max_hold_ms,omitempty"`
	MinHoldMillis *int64 `json:"min_hold_ms,omitempty"`
	Who           string `json:"who,omitempty"`
	Uncanceled    bool   `json:"uncanceled,omitempty"` // ignore that the enclosing work is canceled
}

// A Lock is one of the locks of an acquire.
type Lock struct {
	Name    string `json:"name"`
	Mode    string `json:"mode,omitempty"` // "shared" or "permits"; empty means "exclusive"
	Permits int    `json:"permits,omitempty"`
	Limit   int    `json:"limit,omitempty"`
}

// A Job is what a tick passes to the library's job wrapper.
type Job struct {
	Name         string `json:"name"`
	Schedule     string `json:"schedule,omitempty"`
	TZ           string `json:"tz,omitempty"`
	WindowMillis int64  `json:"window_ms,omitempty"`
	Days         string `json:"days,omitempty"` // "either" or "both"
	Attempts     uint8  `json:"attempts,omitempty"`
	Argument     string `json:"argument,omitempty"` // of the call
	Force        bool   `json:"force,omitempty"`
}

// A Response is one line of the program's stdout.
type Response struct {
	ID        ID       `json:"id,omitempty"`
	OK        bool     `json:"ok"`
	Features  []string `json:"features,omitempty"`
	Tokens    []Token  `json:"tokens,omitempty"`
	Candidate string   `json:"candidate,omitempty"`
	Value     string   `json:"value,omitempty"`
	Token     string   `json:"token,omitempty"`   // of the hold that stored Value, in decimal
	Ticket    string   `json:"ticket,omitempty"`  // of a detach
	Holders   int      `json:"holders,omitempty"` // only from a fake, like Waiters
	Waiters   int      `json:"waiters,omitempty"`
	Service   *Service `json:"service,omitempty"`
	Error     string   `json:"error,omitempty"`
	Message   string   `json:"message,omitempty"`
	Lost      ID       `json:"lost,omitempty"`   // a loss notification, which has no other field
	Wanted    ID       `json:"wanted,omitempty"` // likewise, that another request waits for a watched grant
	Stop      ID       `json:"stop,omitempty"`   // likewise, that a grant's work is told to stop

	NotDue     bool  `json:"not_due,omitempty"` // a tick had nothing to do
	SlotMillis int64 `json:"slot_ms,omitempty"` // the Unix time of the slot that a tick runs
}

// A Service is an adapter's description of its lock service. docs/reference/jepsen-adapters.md
// specifies the shell commands and their environment. Only Name is required.
type Service struct {
	Name     string `json:"name"`
	Version  string `json:"version,omitempty"`
	Settings string `json:"settings,omitempty"` // how the lock is used and configured, in Markdown
	Advice   string `json:"advice,omitempty"`   // the URL of the vendor's own advice

	Servers int    `json:"servers,omitempty"` // 0 if the clients share a directory instead
	Start   string `json:"start,omitempty"`   // runs one server in the foreground
	Ready   string `json:"ready,omitempty"`   // succeeds if this server serves clients
	Leader  string `json:"leader,omitempty"`  // succeeds if this server is the leader
	Backup  string `json:"backup,omitempty"`  // saves a backup of the running service
	Restore string `json:"restore,omitempty"` // prepares a stopped, empty server to start from it
	Fill    string `json:"fill,omitempty"`    // makes a running server reach its memory limit
	Free    string `json:"free,omitempty"`    // undoes Fill
}

// A Token is a fencing token. In JSON it is a decimal string, because it can exceed 2^53.
type Token uint64

// MarshalText implements encoding.TextMarshaler.
func (t Token) MarshalText() ([]byte, error) { return strconv.AppendUint(nil, uint64(t), 10), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *Token) UnmarshalText(text []byte) error {
	n, err := strconv.ParseUint(string(text), 10, 64)
	*t = Token(n)
	return err
}

// An Error is a failure that the client reported.
type Error struct {
	Code    string // such as "deadlock", "unavailable" or "lost"
	Message string
}

func (e *Error) Error() string { return e.Code + ": " + e.Message }

// Code returns the code of the Error in err, or "" if the client did not report err.
func Code(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return ""
}

// ErrEnded means that the program has exited, or was killed for violating the protocol. The outcome
// of its unfinished requests is unknown.
var ErrEnded = errors.New("the client program has ended or was stopped")
