// Package backend defines the contract between lockapi and the services that keep locks.
package backend

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/fsm"
)

// A Backend puts commands in order and returns their results. It is for implementors;
// applications use Client. backendtest.Run tests this contract.
//
// All methods may be called from any number of goroutines.
type Backend interface {
	// Do returns the result of c once c has taken effect. If the machine refuses c, that
	// is a Result with its Status, and a nil error.
	//
	// The error is ErrUnknown if c may or may not have taken effect: send exactly the
	// same c again, until there is an answer. If the caller sends a c again while another
	// call still waits for its answer, it suspects that a node is stuck: a backend that
	// knows another node sends c there, too. Any other error means that c has no effect:
	// it was not sent, or refused. An *OverloadError says when to retry.
	//
	// The backend hashes c.Secret (Command.HasSecret) before c is written to a log or
	// sent to another node. It may wait for Ends(ctx) instead of ctx.Done(), which is
	// cheaper.
	Do(ctx context.Context, c fsm.Command) (fsm.Result, error)

	// Attach proves with the secret that the caller may act for a session, and delivers
	// its events: first those that it has not acknowledged, then new ones. An event may
	// come more than once (Outcome.Event numbers them). If the reader was too slow for
	// one, it comes again with the next renewal. The channel is closed after
	// OutcomeEnded, or when ctx ends or the backend is closed. Any number of readers may
	// attach to one incarnation of a session, and each gets all events: an Attach that
	// was GivenOwners up may be executed late, and must not replace its successor. An Attach of
	// a later incarnation ends them.
	//
	// If the machine refuses, the error is ErrorOf of the Status.
	Attach(ctx context.Context, a Attachment) (<-chan fsm.Outcome, error)

	// Inspect reads locks, or a session. It is linearizable (it shows every change that
	// was acknowledged before the call) unless q.Stale.
	Inspect(ctx context.Context, q Query) (View, error)

	// Capabilities says what this backend guarantees. It does not change: a Client asks for it once.
	Capabilities() Capabilities

	// Close stops the backend. Sessions stay open until their TTL has passed.
	Close() error
}

// An Attachment says which session to attach to, and proves the right to.
type Attachment struct {
	Session     fsm.SessionID
	Incarnation fsm.Incarnation
	// Renewal numbers the attach among the session's renewals.
	Renewal fsm.Seq
	// Seen is the last event up to which the client has all.
	Seen   fsm.EventID
	Secret fsm.Secret
	// Identity is Command.Identity of the attach.
	Identity string
}

// A Query asks for one lock, for a page of locks, or for a page of what a session holds.
type Query struct {
	// Name asks for one lock. If it is empty, Prefix, After and Limit ask for a page of
	// locks, sorted by name.
	Name   string
	Prefix string
	After  string // names greater than this one
	Limit  int    // 0 is 100; at most 1,000
	// Session, unless 0, asks for what that session holds and waits for: its grants after
	// AfterGrant, sorted by number, then its waits after AfterWait; at most Limit of them.
	// Secret must be that of the session, or the error is ErrDenied: everybody may see who
	// holds a name, but not the numbers of grants. The error is ErrSessionGone if there is
	// no such session.
	Session    fsm.SessionID
	Secret     fsm.Secret
	AfterGrant fsm.GrantID
	AfterWait  fsm.Seq
	// Stale reads the state of the node that answers, without asking the leader. It has at least what that
	// node has replied before.
	Stale bool
	// Optimistic is for Stale: the state can even be older than that, because a command will check it when it
	// takes effect.
	Optimistic bool
	// Brief is for Name: one holder and one waiter are enough, without what they wait for and the value of
	// the lock. Only a node's own view knows it.
	Brief bool
}

// A View is the result of a Query.
type View struct {
	Index fsm.Index   // the last entry that was applied
	At    fsm.Instant // the machine time
	Locks []fsm.LockView
	More  bool // there is another page
	// Session is the result if the query was for a session; else nil.
	Session *fsm.SessionView
}

// DefaultTTL is longer than an election. A client renews after a third of it, so that two
// renewals may fail.
const DefaultTTL = 10 * time.Second
