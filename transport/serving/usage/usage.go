// Package usage enforces per-identity quotas on the memory that clients use on a node.
//
// It applies the same rule as the state machine does to the replicated state: an identity may use
// half of what the other identities leave free, and less as the resource fills up. A greedy
// identity therefore leaves enough for the rest, and nothing needs configuring. Operator requests
// have a reserve.
//
// Every protocol charges for what it retains for a client: connections, requests and their bytes,
// watches and unread replies.
//
// All methods are safe for concurrent use, and charging takes no lock shared between clients.
package usage

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Resource is something that clients can exhaust on a node. limits.go defines and explains the
// limits.
type Resource uint8

// The resources.
const (
	Connections Resource = iota
	Requests
	Watches
	Followers
	Commands
	UnreadBytes
	RequestBytes
	PartialBytes
	resources
)

// A Rank determines how much of its quota an identity may use for a request.
type Rank uint8

const (
	_ Rank = iota
	// Ordinary requests, which block or start something new, may use half of the quota.
	Ordinary
	// Urgent requests may use all of it: they finish quickly, or renew or release what the client
	// holds. Lock waits must not leave a client without room for the release that would end them.
	Urgent
	// Operator requests may also use the reserve once the quota is exhausted. Any client can send
	// some of them, so the reserve is shared by the same rule.
	Operator
)

// A Table holds the accounts of all identities on one node.
type Table struct {
	limits [resources]int64
	total  [resources]atomic.Int64
	// reserve is for operator requests. It is nil in the reserve itself.
	reserve *Table

	accounts  sync.Map // identity to *Account
	known     atomic.Int64
	forgetAt  atomic.Int64
	forgetsMu sync.Mutex // held while idle accounts are removed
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

// WithLimit overrides a resource's limit and returns the table.
func (t *Table) WithLimit(r Resource, limit int) *Table {
	t.limits[r], t.reserve.limits[r] = int64(limit), int64(limit)/reservePart
	return t
}

// Total returns all identities' usage of a resource.
func (t *Table) Total(r Resource) int { return int(t.total[r].Load()) }

// An Account tracks one identity's usage.
type Account struct {
	identity string
	table    *Table
	used     [resources]atomic.Int64

	Running    Semaphore // short requests
	Delivering Semaphore // stream deliveries
	Opening    Semaphore // starting streams and watches
}

// Of returns the account of an identity.
func (t *Table) Of(identity string) *Account {
	if a, ok := t.accounts.Load(identity); ok {
		return a.(*Account)
	}
	a, found := t.accounts.LoadOrStore(identity, &Account{
		identity: identity, table: t,
		Running: Semaphore{max: runningMax}, Delivering: Semaphore{max: deliveringMax}, Opening: Semaphore{max: openingMax},
	})
	if !found && t.known.Add(1) >= t.forgetAt.Load() {
		t.forget()
	}
	return a.(*Account)
}

// forget removes idle accounts. A goroutine that has just looked one up might still use it. The
// identity then briefly has two accounts and slightly more than its quota, but the totals stay
// correct.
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

// Take charges n units of a resource to an identity until free is called, or returns an *Excess. An
// operator request falls back on the reserve if the identity's quota is exhausted.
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

// Take charges n units of a resource until Free releases them. On error (an *Excess), nothing is
// charged.
func (a *Account) Take(r Resource, n int, by Rank) error {
	used, total := a.add(r, n)
	if allowed := a.allowed(r, used, total, by); used > allowed {
		a.add(r, -n)
		return &Excess{Resource: r, Identity: a.identity, Allowed: int(allowed)}
	}
	return nil
}

// Add charges n units of a resource, regardless of the quota.
func (a *Account) Add(r Resource, n int) { a.add(r, n) }

// Free releases units charged by Take or Add.
func (a *Account) Free(r Resource, n int) { a.add(r, -n) }

// Check returns an *Excess if the identity is over its quota for a resource.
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
	share := int64(fsm.QuotaShare(int(total-used), int(limit)))
	if by == Ordinary {
		return (share + 1) / 2
	}
	return share
}

// An Excess is the error for a client whose identity has exhausted its quota. The request had no
// effect. It matches backend.ErrOverloaded.
type Excess struct {
	Resource Resource
	Identity string // the quota's owner
	Allowed  int    // its current quota
}

// Error names the limit and the identity, and gives advice.
func (e *Excess) Error() string { return e.overload().Error() }

// Unwrap returns a backend.OverloadError, for errors.As.
func (e *Excess) Unwrap() error { return e.overload() }

// retryAfter is roughly how long in-flight commands and requests take to finish.
const retryAfter = time.Second

func (e *Excess) overload() *backend.OverloadError {
	of := resourceInfo[e.Resource]
	return &backend.OverloadError{
		What: fmt.Sprintf("%s at this node: %s has reached its quota, %d: %s",
			of.name, e.Identity, e.Allowed, of.advice),
		RetryAfter: retryAfter,
	}
}
