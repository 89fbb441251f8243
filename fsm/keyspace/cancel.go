package keyspace

// Many etcd clients watch only their lease, and keep working if their lock key is deleted. So when
// another party takes a lock key, its lease is canceled: its client learns that it no longer
// exists, and can neither renew it nor attach keys to it.
//
// The lease's other keys stay until it expires or is revoked. Suppose a client holds a and b with
// one lease, and an operator releases a. The client relies on b until its next renewal fails or, if
// it is partitioned, until the TTL has elapsed. Revoking the lease would give b a second holder.

// Evict deletes a key that has lost its lock, and cancels its lease.
func (s *State) Evict(key string, at Revision) {
	if p := s.get(key); p != nil {
		s.remove(p, at)
		//fault:evicted-lease-renews skip
		s.Cancel(p.Lease)
	}
}

// Cancel cancels a lease, and reports whether that changed it.
func (s *State) Cancel(id LeaseID) bool {
	l := s.lease(id)
	if !l.isLive() {
		return false
	}
	later := *l
	later.Canceled = true
	s.leases.ReplaceOrInsert(&later)
	return true
}

// isLive reports whether a lease, which can be nil, exists for its client.
func (l *Lease) isLive() bool { return l != nil && !l.Canceled }

// cancelIfTaken cancels the lease of a lock key that the transaction deletes or detaches, if the
// lease is another identity's. An unrestricted client's lease has no creator, and every deletion
// looks like the holder's own unlock.
func (x *execution) cancelIfTaken(p *Pair) {
	created := p.Version == 1 && p.Owner == x.Asking
	if created || x.Asking == nil || p.Lock() == "" { // nil is a node that cleans up for the client
		return
	}
	if l := x.lease(p.Lease); l != nil && l.Creator != 0 && l.Creator != x.by && l.Owner != x.Asking {
		x.Cancel(l.ID)
	}
}

// CanceledLeases visits the canceled leases until visit returns false.
func (v *View) CanceledLeases(visit func(*Lease) bool) {
	v.leases.Ascend(func(l *Lease) bool { return !l.Canceled || visit(l) })
}
