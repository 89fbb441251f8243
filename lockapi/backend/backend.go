// Package backend defines the contract between lockapi and the services that keep locks. It is for
// implementors; applications use lockapi.
//
// A Backend puts the commands of package fsm/api in order and returns their results. To add one,
// implement the interface, call Register from an init function, and run backendtest.Run against it.
// The package also has what implementations share: errors and their mapping from statuses
// (ErrorOf), queries (Query.Page), secrets (Admit) and backoff (PauseAfter).
//
// The client never calls a Backend while it holds a mutex, retries each command until there is a
// response, and never has more commands in flight than api.WindowSize.
package backend

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
)

// A Backend puts commands in order and returns their results. All methods must be safe for
// concurrent use.
//
// Applications only pass one to lockapi.New. Its methods are not stable: they use the commands of
// package fsm/api, so an implementation runs lockd's state machine or forwards to it, and must pass
// backendtest.Run. For a fake in tests, use package locktest.
type Backend interface {
	// Do returns c's result once c has taken effect. If the state machine rejects c, the result's
	// Status says so and the error is nil.
	//
	// ErrUnknown means that c might or might not have taken effect: send exactly the same c again
	// until there is a response. A caller that sends c again while another call for it is still
	// waiting suspects a stuck node, so a backend that knows another node also sends c there. Any
	// other error means that c was not sent or was rejected, and has no effect. An *OverloadError
	// says when to retry.
	//
	// The backend calls Admit before it writes c to a log or sends it to another node. Waiting on
	// Ends(ctx) is cheaper than on ctx.Done().
	Do(ctx context.Context, c api.Command) (api.Result, error)

	// Attach authenticates the caller with the session's secret and delivers the session's events:
	// first the unacknowledged ones, then new ones. Events can be duplicated (Outcome.Event numbers
	// them). An event that a slow reader missed is redelivered with the next renewal. The channel
	// is closed after OutcomeEnded, when ctx ends, or when the backend is closed.
	//
	// Any number of readers can attach to a session, and each gets every event, because an
	// abandoned Attach can execute late and must not displace its successor.
	//
	// If the state machine rejects the attach, the error is ErrorOf the result.
	Attach(ctx context.Context, a Attachment) (<-chan api.Outcome, error)

	// Inspect reads locks or jobs. Unless q.Stale is set, it is linearizable: it reflects
	// every change acknowledged before the call.
	Inspect(ctx context.Context, q Query) (View, error)

	// Capabilities returns what the backend guarantees. The result must not change.
	Capabilities() capability.Set

	// Close stops the backend. Sessions stay open until they expire.
	Close() error
}

// An Attachment identifies and authenticates a session for Attach.
type Attachment struct {
	Session api.SessionID
	// Renewal is the attach's sequence number among the session's renewals.
	Renewal api.Seq
	// Seen is the event up to which the client has received everything.
	Seen   api.EventID
	Secret api.Secret
	// Observed is the attach's Command.Observed. Only a cluster needs it, and a connection to one
	// keeps track of it by itself.
	Observed api.Instant
	// Identity is the attach's Command.Identity.
	Identity string
	// Reliance returns why the client still relies on the session, or nil. A connection to a fleet
	// asks before it joins a new cluster. If the field is nil, any session in use prevents that.
	Reliance func() error
	// Caller, if not nil, lets a node drop the attach of a connection that has ended while there
	// was no leader. An attach renews its session, so it would delay a dead holder's expiry.
	Caller caller.Caller
}

// A Query asks for one lock or job, or a page of them.
type Query struct {
	// Name selects one lock. If it is empty, Prefix, After and Limit select a page of locks, sorted
	// by name.
	Name   string
	Prefix string
	After  string // only names that sort after this one
	Limit  int    // 0 means 100; at most PageMax
	// Jobs selects jobs instead of locks. Without capability.Set.Jobs, the error is ErrUnsupported.
	Jobs bool
	// Stale reads the responding node's state without asking the leader. It still reflects every
	// earlier response from that node.
	Stale bool
	// Optimistic lets a Stale read be even older, because a command will verify the result when it
	// takes effect.
	Optimistic bool
	// Brief lets a query by Name omit what grows with a crowd: see fsm.BriefView.Glance. The result
	// still shows whether the name is available, who holds it exclusively, and its value. Redis and
	// etcd ignore it.
	Brief bool
	// Chain keeps the wait chain in a Brief result.
	Chain bool
}

// A View is the result of a Query.
type View struct {
	Index api.Index   // the last applied entry
	At    api.Instant // machine time
	Locks []api.LockView
	More  bool // another page follows
	// Jobs and Clock, the wall-clock time that judges them, are set only for a query for jobs.
	Jobs  []api.JobView
	Clock api.WallTime
}

// DefaultTTL outlasts a leader election. A client renews after a third of it, so it survives two
// failed renewals.
const DefaultTTL = 10 * time.Second
