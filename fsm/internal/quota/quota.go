// Package quota tracks each identity's resource usage, and decides whether it may use more.
// Its limits, such as [SessionsMax], and [Share] determine how much a cluster allows one client.
// The state machine keeps the accounts in a [Table].
//
// All identities share one limit per resource. An identity's quota is f*f/2 of the limit, where f
// is the fraction that the other identities leave free. The first one can use half of a resource.
// With n greedy identities, about 2/n stays free, so no plausible number of them locks out another
// client, and nothing needs configuring. (If each could take half of what is free, 20 would take
// everything.) The last part of each resource is reserved for nodes and operators, whose identity
// is nil.
//
//	limit 1000, no reserve   a wants everything: gets 500
//	                         b wants everything: gets 125, a quarter of what is free
//	                         c wants 5:          gets 5
//	                         a releases 100, and its quota is now 378
//
// Usage is never revoked because other identities have grown. The package is part of the state
// machine: it is deterministic, and a Table is not safe for concurrent use.
package quota

import (
	"fmt"
	"slices"

	"github.com/lockd-io/lockd/fsm/internal/ordered"
)

// A Resource is something that clients can exhaust.
type Resource uint8

// The resources. limits.go has their limits, and the reasons for them.
const (
	Sessions Resource = iota
	Grants
	Waiters
	KeyBytes
	StoredBytes
	Pairs
	PairBytes
	Leases
	Responses
	Jobs
	Runs
	resources
)

// An Identity is the party charged for a request: the client's name in the policy, or its address.
// A million grants can share one Identity.
type Identity struct {
	Name    string
	account *Account // the latest version, private to the Table; nil if never used
}

// Title returns the identity's name, or "" for the reserved identity.
func (i *Identity) Title() string {
	if i == nil {
		return ""
	}
	return i.Name
}

// Use is an amount of each resource.
type Use [resources]int

// An Account is an identity's usage. It is immutable once it is in a clone.
type Account struct {
	Use
	Identity *Identity
	era      uint64
}

// Accounts is the set of non-empty accounts, ordered by name.
type Accounts = ordered.Tree[*Account]

// idleMax bounds the identities with empty accounts that Trim keeps, so that a client that only
// locks and unlocks does not allocate a new one each time.
const idleMax = 256

// A Table holds the accounts of all identities.
type Table struct {
	total    Use // including the reserved identity
	accounts Accounts
	era      uint64

	byName map[string]*Identity // never iterated
	idle   []*Identity          // oldest first; some might be in use again
}

// New returns an empty table.
func New() *Table {
	return &Table{
		accounts: ordered.New(func(a, b *Account) bool { return a.Identity.Name < b.Identity.Name }),
		byName:   make(map[string]*Identity),
	}
}

// Identify returns the identity with a name, or nil (the reserved identity) for "". It copies a new
// name. Until the next Trim, it returns the same object for the name, even if that uses nothing.
func (t *Table) Identify(name string) *Identity {
	if name == "" {
		return nil
	}
	if i := t.byName[name]; i != nil {
		return i
	}
	i := &Identity{Name: string([]byte(name))}
	//fault:identity-has-two-objects skip
	t.byName[i.Name] = i
	t.idle = append(t.idle, i)
	return i
}

// Add charges an identity for n more of a resource. A negative n is a refund.
func (t *Table) Add(i *Identity, r Resource, n int) {
	t.total[r] += n
	if i == nil || n == 0 {
		return
	}
	if i.account == nil {
		i.account = &Account{Identity: i, era: t.era}
	}
	empty := i.account.Use == Use{}
	if i.account.era != t.era { // it might be in a clone
		a := *i.account
		a.era, i.account = t.era, &a
		if !empty {
			t.accounts.ReplaceOrInsert(&a)
		}
	}
	a := i.account
	a.Use[r] += n
	switch {
	case empty:
		t.byName[i.Name] = i
		t.accounts.ReplaceOrInsert(a)
	case n < 0 && a.Use == Use{}:
		t.accounts.Delete(a)
		t.idle = append(t.idle, i)
	}
}

// Trim forgets identities that use nothing, apart from the most recent. The caller must not keep
// such an identity across the call, except in a cache from which evict removes it.
func (t *Table) Trim(evict func(*Identity)) {
	if len(t.idle) < idleMax {
		return
	}
	oldest := len(t.idle) - idleMax/2
	for _, i := range t.idle[:oldest] {
		if i.account != nil && i.account.Use != (Use{}) {
			continue
		}
		evict(i)
		if t.byName[i.Name] == i { // the list can have an identity twice, or its predecessor
			delete(t.byName, i.Name)
		}
	}
	t.idle = slices.Delete(t.idle, 0, oldest)
}

// An Excess describes the limit that a request would exceed.
type Excess struct {
	Resource Resource
	Identity string // whose quota it is; "" for the cluster-wide limit
	Used     int    // the usage that the request would cause
	Allowed  int    // the current quota or limit
}

// Check reports whether an identity may use n more of a resource and, if not, which limit it would
// exceed.
func (t *Table) Check(i *Identity, r Resource, n int) (e Excess, ok bool) {
	total := t.total[r] + n
	if i == nil {
		return Excess{Resource: r, Used: total, Allowed: limits[r].max}, total <= limits[r].max
	}
	own := t.Used(i, r) + n
	allowed := Share(total-own, limits[r].max)
	return Excess{Resource: r, Identity: i.Name, Used: own, Allowed: allowed}, own <= allowed
}

// Used returns an identity's usage of a resource.
func (t *Table) Used(i *Identity, r Resource) int {
	if i.account == nil {
		return 0
	}
	return i.account.Use[r]
}

// Share returns one identity's quota, given the other identities' usage and the cluster-wide limit.
func Share(others, limit int) int {
	limit -= limit / reservePart
	free := max(0, limit-others)
	return min(free, max(free*free/limit/2, 1))
}

// String returns a short, human-readable description.
func (e Excess) String() string {
	l := limits[e.Resource]
	if e.Identity == "" {
		return fmt.Sprintf("%s: %d", l.name, l.max)
	}
	return fmt.Sprintf("%s: %s has reached its quota, %d now", l.name, e.Identity, e.Allowed)
}

// Totals returns the usage of all identities, including the reserved one.
func (t *Table) Totals() Use { return t.total }

// A Quota is an identity's usage of a resource, and its current allowance.
type Quota struct {
	Resource      string
	Used, Allowed int
}

// Quotas returns the account's quota for each resource that it uses, given the total usage.
func (a *Account) Quotas(total *Use) (all []Quota) {
	for r, used := range a.Use {
		if used > 0 {
			all = append(all, Quota{limits[r].name, used, Share(total[r]-used, limits[r].max)})
		}
	}
	return all
}

// IsNear reports whether usage has reached four fifths of an allowance, and deserves a warning.
func IsNear(used, allowed int) bool { return used > 0 && 5*used >= 4*allowed }

// Near returns the quotas that the account has nearly used up, given the total usage.
func (a *Account) Near(total *Use) (near []Quota) {
	for r, used := range a.Use {
		if allowed := Share(total[r]-used, limits[r].max); IsNear(used, allowed) {
			near = append(near, Quota{limits[r].name, used, allowed})
		}
	}
	return near
}

// Total returns the usage of one resource by all identities, including the reserved one.
func (t *Table) Total(r Resource) int { return t.total[r] }

// Fullest returns the limit that is closest to exhaustion, and its usage in percent.
func (t *Table) Fullest() (percent int, limit string) {
	for r, used := range t.total {
		if p := used * 100 / limits[r].max; p > percent {
			percent, limit = p, fmt.Sprintf("%s: %d", limits[r].name, limits[r].max)
		}
	}
	return percent, limit
}

// Peek returns the accounts, valid until the next change.
func (t *Table) Peek() Accounts { return t.accounts }

// Accounts returns an immutable snapshot of the accounts.
func (t *Table) Accounts() Accounts {
	t.era++
	return ordered.Clone(t.accounts)
}

// Wrong returns the first account that differs from used, the usage found by walking the whole
// state. wrong is false if all match.
func (t *Table) Wrong(used map[*Identity]*Use) (name string, wrong bool) {
	all := Use{}
	for i, u := range used {
		for r := range u {
			all[r] += u[r]
		}
		if i != nil && *u != (Use{}) && (t.byName[i.Name] != i || i.account.Use != *u || !t.accounts.Has(i.account)) {
			return i.Name, true
		}
	}
	for a := range t.accounts.Ascend {
		if u := used[a.Identity]; u == nil || *u != a.Use || a.Identity.account != a {
			return a.Identity.Name, true
		}
	}
	return "all together", all != t.total
}
