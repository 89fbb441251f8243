// Package quota counts what belongs to each identity, and decides whether it may have more.
//
// All identities share one limit for each resource. An identity may have half of what the others
// leave free, and less the fuller it is: of a quarter that is free, an eighth. So the first one can
// use half of a resource. With n greedy ones, about 2/n stays free: no number of them that is
// likely leaves another client without a lock, and nothing needs to be configured. (If each could
// have half of what is free, 20 greedy ones would take everything.) The last part of each resource
// is a reserve for nodes and operators, who have the reserved identity, nil.
//
//	capacity 1000, no reserve     a wants all: may have 500
//	                              b wants all: may have 125, since a quarter of all is half of what is free
//	                              c wants 5:   has 5
//	                              a gives back 100, and may have 378 from now on
//
// What an identity has is never taken away because others have more. The package is a part of the
// state machine: it is deterministic, and only one goroutine may use a Table.
package quota

import (
	"fmt"

	"github.com/google/btree"
)

// A Resource is something that clients can use up.
type Resource uint8

// The resources. Their limits, with the reasons for the numbers, are in limits.go.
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
	resources
)

// An Identity is the party that a request is counted for: the name that the policy gives a client, or its address.
// There may be a million grants of one identity, which share this object.
type Identity struct {
	Name string
	// Shared is what the user of the package keeps with each identity: see New.
	Shared  any
	account *Account // the latest version, for the Table alone; nil if the identity never had anything
}

// Title is the name of the identity; "" for the reserved one.
func (i *Identity) Title() string {
	if i == nil {
		return ""
	}
	return i.Name
}

// Use is how much there is of each resource.
type Use [resources]int

// An Account is what an identity has. It does not change once it is in a clone.
type Account struct {
	Use
	Identity *Identity
	era      uint64
}

// Accounts are those that are not empty, by the name of the identity.
type Accounts = btree.BTreeG[*Account]

// idleMax is how many identities without anything are remembered. A client that locks and unlocks, and has nothing
// else, needs no new one each time then.
const idleMax = 256

// A Table has the accounts of all identities.
type Table struct {
	total    Use // of the reserved identity, too
	accounts *Accounts
	era      uint64
	share    func(*Identity) any

	byName map[string]*Identity // never iterated
	idle   [idleMax]*Identity   // a ring; some may be in use again
	next   int
}

// New returns an empty table. share makes the Shared of each identity; nil leaves it out.
func New(share func(*Identity) any) *Table {
	return &Table{
		accounts: btree.NewG(32, func(a, b *Account) bool { return a.Identity.Name < b.Identity.Name }),
		byName:   make(map[string]*Identity), share: share,
	}
}

// Identify returns the identity with a name; nil, the reserved one, for "". The name is copied if it is new.
func (t *Table) Identify(name string) *Identity {
	if name == "" {
		return nil
	}
	if i := t.byName[name]; i != nil {
		return i
	}
	i := &Identity{Name: string([]byte(name))}
	if t.share != nil {
		i.Shared = t.share(i)
	}
	return i
}

// Add counts n more of a resource, which now belong to an identity; less than 0 no longer do.
func (t *Table) Add(i *Identity, r Resource, n int) {
	t.total[r] += n
	if i == nil || n == 0 {
		return
	}
	if i.account == nil {
		i.account = &Account{Identity: i, era: t.era}
	}
	empty := i.account.Use == Use{}
	if i.account.era != t.era { // it may be in a clone
		a := *i.account
		if a.era, i.account = t.era, &a; !empty {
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
		t.rest(i)
	}
}

// rest remembers an identity that has nothing, in the place of another one.
func (t *Table) rest(i *Identity) {
	at := &t.idle[t.next%idleMax]
	t.next++
	if old := *at; old != nil && old.account.Use == (Use{}) && t.byName[old.Name] == old {
		delete(t.byName, old.Name)
	}
	*at = i
}

// An Excess says which limit a request would exceed, and whose. The zero value is none.
type Excess struct {
	Resource Resource
	Identity string // whose quota it is; "" if the limit is that of all together
	Used     int    // what the identity, or all together, would have
	Allowed  int    // what it may have now
}

// Check returns the limit that an identity would exceed with n more of a resource. ok is true if there is none.
func (t *Table) Check(i *Identity, r Resource, n int) (e Excess, ok bool) {
	total := t.total[r] + n
	if i == nil {
		return Excess{Resource: r, Used: total, Allowed: limits[r].max}, total <= limits[r].max
	}
	own := t.Used(i, r) + n
	allowed := Share(total-own, limits[r].max)
	return Excess{Resource: r, Identity: i.Name, Used: own, Allowed: allowed}, own <= allowed
}

// Used is how much of a resource an identity has.
func (t *Table) Used(i *Identity, r Resource) int {
	if i.account == nil {
		return 0
	}
	return i.account.Use[r]
}

// Share is how much of a resource one identity may have if there is a limit for all, and the others have so much.
func Share(others, limit int) int {
	limit -= limit / reservePart
	free := max(0, limit-others)
	return min(free, max(free*free/limit/2, 1))
}

// String is a short text for people.
func (e Excess) String() string {
	l := limits[e.Resource]
	if e.Identity == "" {
		return fmt.Sprintf("%s: %d", l.name, l.max)
	}
	return fmt.Sprintf("%s: %s has its whole quota, %d now", l.name, e.Identity, e.Allowed)
}

// Totals is how much there is of each resource, with what the reserved identity has.
func (t *Table) Totals() Use { return t.total }

// A Quota says how much of a resource an identity has, and how much it may have now.
type Quota struct {
	Resource      string
	Used, Allowed int
}

// Quotas lists what the identity of an account has, if all together have total.
func (a *Account) Quotas(total *Use) (all []Quota) {
	for r, used := range a.Use {
		if used > 0 {
			all = append(all, Quota{limits[r].name, used, Share(total[r]-used, limits[r].max)})
		}
	}
	return all
}

// Total is how much of a resource all identities have, with the reserved one.
func (t *Table) Total(r Resource) int { return t.total[r] }

// Fullest is how much is used, in percent, of the resource that is used most, and the limit.
func (t *Table) Fullest() (percent int, limit string) {
	for r, used := range t.total {
		if p := used * 100 / limits[r].max; p > percent {
			percent, limit = p, fmt.Sprintf("%s: %d", limits[r].name, limits[r].max)
		}
	}
	return percent, limit
}

// Peek returns the accounts until the next change.
func (t *Table) Peek() *Accounts { return t.accounts }

// Accounts returns the accounts as they are now.
func (t *Table) Accounts() *Accounts {
	t.era++
	return t.accounts.Clone()
}

// Wrong returns the first account whose counts are not those in used, which a walk of the whole state has
// found. wrong is false if there is none.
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
