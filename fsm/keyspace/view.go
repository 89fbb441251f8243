package keyspace

import "math"

// A View is the keyspace after one entry. It does not change, and any goroutine may read it.
type View struct {
	data
	Revision Revision // the latest
	now      int64

	// Hides reports whether a lock is held or awaited by clients that have no keys below its name yet: see HiddenQueue. nil: none is.
	Hides func(name string) bool
	// Recovering: nothing is granted yet after a restore from a backup, and clients may still hold what the keyspace does not show.
	Recovering bool
}

// View returns a view of the present state.
func (s *State) View(latest Revision, now int64) *View {
	v := &View{data: s.data, Revision: latest, now: now}
	v.probes = nil
	v.pairs, v.attached, v.leases, v.events = s.pairs.Clone(), s.attached.Clone(), s.leases.Clone(), s.events.Clone()
	v.created = s.created.Clone()
	return v
}

// Get answers a Get. The code is FutureRevision or Compacted if that revision cannot be read.
func (v *View) Get(i Interval, r *Range) (Result, Code) { return v.data.Get(i, r, v.Revision) }

// Lease tells how long a lease lives, and which keys it has, in order.
func (v *View) Lease(id LeaseID) (view LeaseView, keys []string) {
	v.walkLease(id, func(p *Pair) bool {
		keys = append(keys, p.Key)
		return true
	})
	return v.look(id, v.now), keys
}

// LeaseOf is the lease of a key, and when it ends. Both are 0 and never if the key has none.
func (v *View) LeaseOf(key string) (id LeaseID, ends int64) {
	if p := v.get(key); p != nil && p.Lease != 0 {
		return p.Lease, v.ends(v.lease(p.Lease))
	}
	return 0, math.MaxInt64
}

// Leases lists the leases, in the order of their ids.
func (v *View) Leases() []LeaseID {
	all := make([]LeaseID, 0, v.leases.Len())
	for l := range v.leases.Ascend {
		all = append(all, l.ID)
	}
	return all
}

// RemovalsFor returns requests that end the leases and keys of an identity. A key is only deleted as it is now.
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
