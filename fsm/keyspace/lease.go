package keyspace

import (
	"math"

	"github.com/lockd-io/lockd/fsm/internal/ordered"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A Lease expires after its TTL unless it is renewed, and its keys are deleted with it. It is
// immutable: a renewal replaces it.
type Lease struct {
	ID       LeaseID
	TTL      int64 // seconds
	End      int64 // machine time
	Creator  Identity
	Owner    *Owner // charged for it
	Noted    int64  // its time in State.due, which is never late
	Canceled bool   // see cancel.go
}

// leaseMark makes generated lease IDs as long as etcd's. A key that ends with its lease's ID joins
// a queue, and a short ID could match the name of a single-key lock such as orders/17.
const leaseMark = 0x6a << 56

// A deadline is a time at which a lease might expire. It is moved when it is due, not on each
// renewal.
type deadline struct {
	at int64
	id LeaseID
}

func (d deadline) before(e deadline) bool { return d.at < e.at || d.at == e.at && d.id < e.id }

// expiryAfter returns the expiry of a lease that is renewed now.
func expiryAfter(now, ttl int64) int64 {
	span := ttl * 1e9
	//fault:etcd-lease-grace-too-short skip
	span += LeaseGrace
	if span < math.MaxInt64-now {
		return now + span
	}
	return math.MaxInt64
}

// ends returns a lease's expiry, which is at least its full TTL after the last election.
func (d *data) ends(l *Lease) int64 { return max(l.End, expiryAfter(d.Resumed, l.TTL)) }

// LeaseOf returns a key's lease, or 0. It takes no steps and shares no probe, so a method of Locks
// can call it.
func (s *State) LeaseOf(key string) LeaseID {
	if p, found := s.pairs.Get(&Pair{Key: key}); found {
		return p.Lease
	}
	return 0
}

// LongestLease returns the longest lease TTL that is at most limit, plus the grace. Both are in
// nanoseconds.
func (s *State) LongestLease(limit int64) (longest int64) {
	for l := range s.leases.Ascend {
		if l.isWithin(limit) {
			longest = max(longest, l.span())
		}
	}
	return longest
}

// EndsWithin reports whether a key has a lease that LongestLease(limit) counts.
func (s *State) EndsWithin(key string, limit int64) bool {
	l := s.lease(s.LeaseOf(key))
	return l != nil && l.isWithin(limit)
}

// isWithin reports whether the TTL that the client asked for is at most limit nanoseconds.
func (l *Lease) isWithin(limit int64) bool { return l.TTL*1e9 <= limit }

// span returns how long the lease lasts after a renewal, in nanoseconds.
func (l *Lease) span() int64 { return l.TTL*1e9 + LeaseGrace }

// Resume restores every lease's full TTL after an election, during which clients could not renew.
func (s *State) Resume(now int64) {
	if s.leases.Len() > 0 {
		s.Resumed = now
	}
}

func (d *data) lease(id LeaseID) *Lease {
	probe := &d.own().lease
	probe.ID = id
	l, _ := d.leases.Get(probe)
	return l
}

// leaseOf returns a lease if the identity may renew it, revoke it and attach keys to it. For other
// identities it does not exist. Its ID is not a secret, since it appears in keys.
func (d *data) leaseOf(by Identity, id LeaseID) *Lease {
	l := d.lease(id)
	if l == nil || by != 0 && l.Creator != by {
		return nil
	}
	return l
}

func (s *State) grant(r *Request, now int64, locks Locks) Response {
	switch {
	case r.Lease != 0 && s.lease(r.Lease) != nil:
		return Response{Code: LeaseExists}
	}
	if excess, ok := s.quotas.Check(s.Asking, quota.Leases, 1); !ok {
		return Response{Code: Full, Name: excess.String()}
	}
	l := &Lease{ID: r.Lease, TTL: min(max(r.TTL, TTLMin), TTLMax), Creator: r.By, Owner: s.Asking}
	for l.ID == 0 {
		if id := LeaseID(locks.Next()) ^ leaseMark; s.lease(id) == nil {
			l.ID = id
		}
	}
	l.End = expiryAfter(now, l.TTL)
	l.Noted = l.End
	s.probes.steps += changeSteps
	s.addLease(l)
	return Response{Leases: []LeaseView{{ID: l.ID, TTL: l.TTL, Left: l.TTL}}}
}

func (s *State) addLease(l *Lease) {
	s.leases.ReplaceOrInsert(l)
	s.quotas.Add(l.Owner, quota.Leases, 1)
	s.due.ReplaceOrInsert(deadline{l.Noted, l.ID})
}

func (s *State) renew(all []Renewal, now int64) Response {
	s.probes.steps += len(all) * changeSteps / 2
	r := Response{Leases: make([]LeaseView, len(all))}
	for i, one := range all {
		r.Leases[i].ID = one.Lease
		if l := s.leaseOf(one.By, one.Lease); l.isLive() {
			if end := expiryAfter(now, l.TTL); end != l.End { // it might already be renewed: see fsm.State.renewLeases
				later := *l
				//fault:keepalive-ignored skip
				later.End = end
				s.leases.ReplaceOrInsert(&later)
			}
			r.Leases[i] = LeaseView{ID: l.ID, TTL: l.TTL, Left: l.TTL}
		}
	}
	return r
}

// timeToLive returns a lease's remaining TTL, without the grace.
func (d *data) timeToLive(id LeaseID, now int64) LeaseView {
	l := d.lease(id)
	if !l.isLive() {
		return LeaseView{ID: id}
	}
	return LeaseView{ID: id, TTL: l.TTL, Left: max(0, d.ends(l)-LeaseGrace-now) / 1e9}
}

func (s *State) revoke(by Identity, id LeaseID, locks Locks) Response {
	l := s.leaseOf(by, id)
	if l == nil {
		return Response{Code: LeaseNotFound}
	}
	s.leases.Delete(l)
	s.quotas.Add(l.Owner, quota.Leases, -1)
	s.due.Delete(deadline{l.Noted, id})
	var keys []*Pair
	s.walkLease(id, func(p *Pair) bool {
		keys = append(keys, p)
		return true
	})
	if len(keys) == 0 {
		return Response{}
	}
	at := locks.Next()
	for _, p := range keys {
		s.remove(p, at)
	}
	for _, p := range keys { // placeholder changes must get later revisions
		p.leaveLock(locks)
	}
	return Response{Revision: at}
}

// walkLease visits the keys of a lease.
func (d *data) walkLease(id LeaseID, visit func(*Pair) bool) {
	from := &d.own().from
	from.Lease, from.Key = id, ""
	ordered.AscendFrom(d.attached, from, func(p *Pair) bool { return p.Lease == id && visit(p) })
}

// NextEnd returns when the first lease expires, or an earlier time if it was renewed (see
// CorrectEnd). It returns math.MaxInt64 if there are no leases.
func (s *State) NextEnd() int64 {
	if first, any := s.due.Min(); any {
		return first.at
	}
	return math.MaxInt64
}

// CorrectEnd reschedules the first deadline if its lease has since been renewed, and reports
// whether it did.
func (s *State) CorrectEnd() bool {
	first, any := s.due.Min()
	if !any {
		return false
	}
	l := s.lease(first.id)
	ends := s.ends(l)
	if ends <= first.at {
		return false
	}
	s.due.DeleteMin()
	later := *l
	later.Noted = ends
	s.leases.ReplaceOrInsert(&later)
	s.due.ReplaceOrInsert(deadline{ends, l.ID})
	return true
}

// Expire revokes the first lease if it is due, and reports whether it was.
func (s *State) Expire(now int64, locks Locks) bool {
	for s.CorrectEnd() {
	}
	if s.NextEnd() > now {
		return false
	}
	first, _ := s.due.Min()
	s.revoke(0, first.id, locks)
	return true
}
