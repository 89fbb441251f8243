package lockapi

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// LockInfo is a snapshot of a lock.
type LockInfo struct {
	Name        string
	Limit       int      // a semaphore's effective limit; otherwise 0
	Holders     []Holder // the first 1,000
	Waiters     []Waiter // the first 1,000, in queue order
	HolderCount int
	WaiterCount int

	// Client.List omits these fields.
	Blocked []Dependency // what the holders are waiting for, if anything
	Stored  Stored       // the lock's value, even while the lock is free
}

// A Party is a client that holds a lock or waits for one.
type Party struct {
	Session  uint64 // 0 if it has no session
	Label    string // its Options.Label
	Owner    string // its reentrant owner or its candidate, if any; for a Redis key, the value
	Who, Why string // its note, if any: see Mutex.WithNote
	Mode     Mode
}

// A Holder describes one hold of a lock.
type Holder struct {
	Party
	Identity string // the client's name in the access policy, or its address
	Permits  int
	Count    int // number of grants: more than 1 after reentrant acquires
	Token    Token
	Held     time.Duration // time since the first grant; 0 for other clients' holds in Redis or etcd
	Expires  time.Duration // time left without a renewal; math.MaxInt64 if it never expires
	Wanted   bool          // its client has been notified that the lock is wanted: see Grant.Wanted
}

// A Waiter describes one acquire in a lock's queue.
type Waiter struct {
	Party
	Permits int
	Waiting time.Duration // time spent in the queue; 0 with Redis or etcd
	// Disconnected means that its client's connection has ended. It is not granted until the client
	// returns.
	Disconnected bool
	// Skipped means that later requests go first: it has been disconnected for a second, or it
	// waits for a Semaphore with a much lower limit than the holders'.
	Skipped bool
}

// Inspect returns the state of a lock, which reflects every change acknowledged before the call.
// It opens no session, and retries until the service responds or ctx ends. Other errors are
// ErrInvalid, ErrForbidden and ErrClosed.
func (c *Client) Inspect(ctx context.Context, name string) (LockInfo, error) {
	v, err := inspect(ctx, c.engine, name)
	return publicLock(v), err
}

// List yields the locks in use whose names start with prefix, sorted by name. It reads them page
// by page, so a long list is not an atomic snapshot. If a read fails as described for Inspect, the
// last pair carries the error.
func (c *Client) List(ctx context.Context, prefix string) iter.Seq2[LockInfo, error] {
	return func(yield func(LockInfo, error) bool) {
		for q, more := (backend.Query{Prefix: prefix, Limit: backend.PageMax}), true; more; {
			page, err := c.engine.Inspect(ctx, q)
			if err != nil {
				yield(LockInfo{}, c.wrapError("list", prefix, err))
				return
			}
			for _, v := range page.Locks {
				if !yield(publicLock(v), nil) {
					return
				}
				q.After = v.Name
			}
			more = page.More && len(page.Locks) > 0
		}
	}
}

func inspect(ctx context.Context, engine *session.Client, name string) (api.LockView, error) {
	if err := session.CheckName(name); err != nil { // an empty name would query all locks
		return api.LockView{}, wrapError("inspect", name, err)
	}
	v, err := engine.Inspect(ctx, backend.Query{Name: name})
	if err != nil || len(v.Locks) == 0 {
		return api.LockView{}, wrapError("inspect", name, engine.Explain(err))
	}
	return v.Locks[0], nil
}

func (q *request) inspect(ctx context.Context) (LockInfo, error) {
	v, err := inspect(ctx, q.engine, q.Spec.Name)
	return publicLock(v), err
}

func (q *request) holders(ctx context.Context) ([]Holder, error) {
	l, err := q.inspect(ctx)
	return l.Holders, err
}

// soleHolder is holders for a lock that seldom has more than one. It does not fetch the queue,
// unless a brief view has missed a holder, or might have missed a reentrant holder's grants.
func (q *request) soleHolder(ctx context.Context) ([]Holder, error) {
	l, err := q.inspect(session.Briefly(ctx))
	if len(l.Holders) < l.HolderCount || slices.ContainsFunc(l.Holders, func(h Holder) bool { return h.Count > 1 }) {
		return q.holders(ctx)
	}
	return l.Holders, err
}

func (q *request) isTaken(ctx context.Context) (bool, error) {
	v, err := inspect(session.Briefly(ctx), q.engine, q.Spec.Name)
	want := api.LockSpec{Kind: q.Spec.Kind, Mode: api.Exclusive}
	if want.Kind == api.KindSemaphore {
		want.Mode = api.Counted
		want.Permits = 1
		want.Limit = v.Limit
	}
	return v.AvailabilityFor(want).Taken(), err
}
