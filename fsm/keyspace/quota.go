package keyspace

import "github.com/lockd-io/lockd/fsm/internal/quota"

// The keyspace charges its usage to the state machine's accounts. Other callers use New, and leave
// every Owner nil.
type (
	// An Owner is the identity that is charged for a key or a lease.
	Owner = quota.Identity
	// Quotas holds the accounts of all owners.
	Quotas = quota.Table
	// A Resource is what an owner is charged for.
	Resource = quota.Resource
)

// checkQuotas returns the limit that the transaction's puts would make its identity exceed.
//
// The identity needs room for everything that it will own. If it needed room only for the
// difference, two identities that overwrite each other's values could exhaust the shared pool. But
// clients also renew and release a shared lock by rewriting its key, so values no larger than the
// previous ones are never rejected. If there is no room, they stay charged to the previous
// identities (see ownerOf).
func (x *execution) checkQuotas() (e quota.Excess, ok bool) {
	own, taken := added{}, added{} // needs room; replaces another identity's value without growing it
	for i := range x.ops {
		o := &x.ops[i]
		if o.Kind != Put {
			continue
		}
		old, size := x.get(o.Key), len(o.Key)+len(o.Value)
		if old != nil && o.KeepValue {
			size = old.size()
		}
		switch {
		case old == nil:
			own.pairs, own.size = own.pairs+1, own.size+size
		case old.Owner == x.Asking:
			own.size += size - old.size()
		case size > old.size():
			own.pairs, own.size = own.pairs+1, own.size+size
		default:
			taken.pairs, taken.size = taken.pairs+1, taken.size+size
		}
	}
	if taken.pairs > 0 {
		_, x.takes = x.fits(added{own.pairs + taken.pairs, own.size + taken.size})
	}
	if x.takes {
		return e, true
	}
	return x.fits(own)
}

// added is what a transaction adds to its identity's usage.
type added struct{ pairs, size int }

func (x *execution) fits(a added) (e quota.Excess, ok bool) {
	e, ok = x.quotas.Check(x.Asking, quota.Pairs, a.pairs)
	if !ok && a.pairs > 0 {
		return e, false
	}
	e, ok = x.quotas.Check(x.Asking, quota.PairBytes, a.size)
	if !ok && a.size > 0 {
		return e, false
	}
	return quota.Excess{}, true
}

// ownerOf returns the identity charged for p, which replaces old.
func (x *execution) ownerOf(p, old *Pair) *Owner {
	if !x.takes && p.size() <= old.size() {
		return old.Owner
	}
	return x.Asking
}
