// Package usage counts what the clients of a node use of its memory, for each identity, and decides whether
// one may use more.
//
// The rule is that of package fsm/quota, which does the same for the replicated state: an identity may have
// half of what the others leave free, and less the fuller a resource is. So one that takes all it can get
// leaves enough for others, and nothing needs to be configured. Operators' requests have a reserve.
//
// Every protocol counts what it keeps for a client: its connections, requests, watches and unread replies.
// All methods are safe for concurrent use. Counting takes no lock that clients share.
package usage

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm/quota"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Resource is something of a node that clients can use up. The limits, with the reasons for the numbers,
// are in limits.go.
type Resource uint8

// The resources.
const (
	Connections Resource = iota
	Requests
	Watches
	Followers
	Commands
	UnreadBytes
	resources
)

// A Rank says how much of its quota an identity may use for a request.
type Rank uint8

const (
	_ Rank = iota
	// Ordinary requests may use half: those that wait until something happens, and those that start something.
	Ordinary
	// Urgent ones may use all: they end soon, or keep or release what the client has. Waits for a lock must
	// not leave the client without room for the release that ends them.
	Urgent
	// Operator requests may also use the reserve when the quota is used up. Any client may send some of them,
	// so the reserve is shared like everything else.
	Operator
)

// A Table has the accounts of all identities at one node.
type Table struct {
	limits [resources]int64
	total  [resources]atomic.Int64
	// reserve is for operators' requests; nil in the reserve itself.
	reserve *Table

	accounts  sync.Map // of *Account, by identity
	known     atomic.Int64
	forgetAt  atomic.Int64
	forgetsMu sync.Mutex // held while accounts are forgotten
}

// New returns an empty table.
func New() *Table {
	t := &Table{reserve: &Table{}}
	t.forgetAt.Store(accountsMin)
	t.reserve.forgetAt.Store(accountsMin)
	for r := range t.limits {
		t.WithLimit(Resource(r), int(resourceInfo[r].max))
	}
	return t
}

// WithLimit sets another limit, and returns the table.
func (t *Table) WithLimit(r Resource, limit int) *Table {
	t.limits[r], t.reserve.limits[r] = int64(limit), int64(limit)/reservePart
	return t
}

// Total is how much of a resource all identities use.
func (t *Table) Total(r Resource) int { return int(t.total[r].Load()) }

// An Account is what one identity uses.
type Account struct {
	identity string
	table    *Table
	used     [resources]atomic.Int64

	Running    Gate // short requests
	Delivering Gate // messages to streams
	Opening    Gate // streams and watches that begin
}

// Of returns the account of an identity.
func (t *Table) Of(identity string) *Account {
	if a, ok := t.accounts.Load(identity); ok {
		return a.(*Account)
	}
	a, found := t.accounts.LoadOrStore(identity, &Account{
		identity: identity, table: t,
		Running: Gate{max: runningMax}, Delivering: Gate{max: deliveringMax}, Opening: Gate{max: openingMax},
	})
	if !found && t.known.Add(1) >= t.forgetAt.Load() {
		t.forget()
	}
	return a.(*Account)
}

// forget removes the accounts of identities that use nothing. A goroutine that has just got one may still use
// it. Then the identity has a second account for a while, and a little more than its quota; the totals stay
// right.
func (t *Table) forget() {
	if !t.forgetsMu.TryLock() {
		return
	}
	defer t.forgetsMu.Unlock()
	kept := int64(0)
	t.accounts.Range(func(identity, a any) bool {
		if a.(*Account).isIdle() {
			t.accounts.Delete(identity)
			t.known.Add(-1)
		} else {
			kept++
		}
		return true
	})
	t.forgetAt.Store(max(accountsMin, 2*kept))
}

func (a *Account) isIdle() bool {
	for r := range a.used {
		if a.used[r].Load() != 0 {
			return false
		}
	}
	return a.Running.in.Load() == 0 && a.Delivering.in.Load() == 0 && a.Opening.in.Load() == 0
}

// Take counts n more of a resource for an identity, until free is called. An operator's request may use the
// reserve if the identity has used up its quota. The error is an *Excess.
func (t *Table) Take(identity string, r Resource, n int, by Rank) (free func(), err error) {
	a := t.Of(identity)
	if err = a.Take(r, n, by); err != nil && by == Operator {
		if reserved := t.reserve.Of(identity); reserved.Take(r, n, by) == nil {
			a, err = reserved, nil
		}
	}
	if err != nil {
		return nil, err
	}
	return func() { a.Free(r, n) }, nil
}

// Take counts n more of a resource, until Free is called for them. On an error, which is an *Excess, nothing
// is counted.
func (a *Account) Take(r Resource, n int, by Rank) error {
	used, total := a.add(r, n)
	if allowed := a.allowed(r, used, total, by); used > allowed {
		a.add(r, -n)
		return &Excess{Resource: r, Identity: a.identity, Allowed: int(allowed)}
	}
	return nil
}

// Add counts n more of a resource, whether there is room or not.
func (a *Account) Add(r Resource, n int) { a.add(r, n) }

// Free gives back what Take or Add have counted.
func (a *Account) Free(r Resource, n int) { a.add(r, -n) }

// Check returns an *Excess if the identity uses more of a resource than it may.
func (a *Account) Check(r Resource, by Rank) error {
	used := a.used[r].Load()
	if allowed := a.allowed(r, used, a.table.total[r].Load(), by); used > allowed {
		return &Excess{Resource: r, Identity: a.identity, Allowed: int(allowed)}
	}
	return nil
}

func (a *Account) add(r Resource, n int) (used, total int64) {
	return a.used[r].Add(int64(n)), a.table.total[r].Add(int64(n))
}

func (a *Account) allowed(r Resource, used, total int64, by Rank) int64 {
	limit := a.table.limits[r]
	share := int64(quota.Share(int(total-used), int(limit)))
	if by == Ordinary {
		return (share + 1) / 2
	}
	return share
}

// An Excess is the error for a client whose identity has used up its quota. It is a backend.ErrOverloaded:
// nothing was done.
type Excess struct {
	Resource Resource
	Identity string // whose quota it is
	Allowed  int    // what it may have now
}

// Error says which limit it is, whose, and what to do.
func (e *Excess) Error() string { return e.overload().Error() }

// Unwrap returns a backend.OverloadError, for errors.As.
func (e *Excess) Unwrap() error { return e.overload() }

// retryAfter is about how long it takes until commands and requests in progress have ended.
const retryAfter = time.Second

func (e *Excess) overload() *backend.OverloadError {
	of := resourceInfo[e.Resource]
	return &backend.OverloadError{
		What: fmt.Sprintf("%s at this node: %s has its whole quota, %d: %s", of.name, e.Identity, e.Allowed, of.advice), RetryAfter: retryAfter,
	}
}
