package keyspace

import (
	"math"

	"github.com/lockd-io/lockd/fsm/internal/ordered"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A View is an immutable snapshot of the keyspace after one entry. Any goroutine may read it.
type View struct {
	data
	Revision Revision // the latest
	Size     int      // bytes of keys and values that count toward SizeMax
	now      int64

	// Hides, if not nil, reports whether a lock has holders or waiters without placeholders: see
	// HiddenQueue.
	Hides func(name string) bool
	// Recovering is set during the grace period after a restore, when clients might still hold
	// locks that the keyspace does not show.
	Recovering bool
}

// View returns a view of the current state.
func (s *State) View(latest Revision, now int64) *View {
	v := s.Peek(latest, now)
	v.pairs = ordered.Clone(s.pairs)
	v.attached = ordered.Clone(s.attached)
	v.leases = ordered.Clone(s.leases)
	v.events = ordered.Clone(s.events)
	v.created = ordered.Clone(s.created)
	return &v
}

// Peek returns a view that is valid only until the state changes. It is cheaper than View, which
// makes later changes copy what they modify.
func (s *State) Peek(latest Revision, now int64) View {
	v := View{data: s.data, Revision: latest, Size: s.quotas.Total(quota.PairBytes), now: now}
	v.probes = nil
	return v
}

// Get reads a range. The code is FutureRevision or Compacted if the revision cannot be read.
func (v *View) Get(i Interval, r *Range) (Result, Code) { return v.data.Get(i, r, v.Revision) }

// Lease returns a lease's remaining TTL, and its keys in order.
func (v *View) Lease(id LeaseID) (view LeaseView, keys []string) {
	v.walkLease(id, func(p *Pair) bool {
		keys = append(keys, p.Key)
		return true
	})
	return v.timeToLive(id, v.now), keys
}

// LeaseOf returns a key's lease and its expiry, or 0 and math.MaxInt64 if the key has none.
func (v *View) LeaseOf(key string) (id LeaseID, ends int64) {
	if p := v.get(key); p != nil && p.Lease != 0 {
		return p.Lease, v.ends(v.lease(p.Lease))
	}
	return 0, math.MaxInt64
}

// Leases returns all lease IDs, in order.
func (v *View) Leases() []LeaseID {
	all := make([]LeaseID, 0, v.leases.Len())
	for l := range v.leases.Ascend {
		all = append(all, l.ID)
	}
	return all
}

// RemovalsFor returns requests that revoke an identity's leases and delete its keys. Each key is
// deleted only if it is unchanged.
func (v *View) RemovalsFor(identity string) (all []Request) {
	for l := range v.leases.Ascend {
		if l.Owner.Title() == identity {
			all = append(all, Request{Kind: Revoke, Lease: l.ID})
		}
	}
	for p := range v.pairs.Ascend {
		if p.Owner.Title() == identity && p.Use != Placeholder && (p.Lease == 0 || v.lease(p.Lease).Owner != p.Owner) {
			key := Interval{Key: p.Key}
			all = append(all, Request{Kind: Transact, Txn: Txn{
				If:   []Compare{{Interval: key, Field: FieldModified, Number: int64(p.Modified)}},
				Then: []Op{{Kind: Delete, Interval: key}},
			}})
		}
	}
	return all
}
