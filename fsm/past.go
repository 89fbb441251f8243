package fsm

import "github.com/lockd-io/lockd/fsm/keyspace"

// numbersLost is more than a cluster gives in the months after a backup, at 100,000 a second. Clients that still live may send the
// numbers of that time: over HTTP, for example, the name and the number of a grant are enough to release it.
const numbersLost = 1 << 40

// Past returns numbers that are greater than those of this state, and of what came after it until the given epoch began. Each epoch in between was a
// cluster, which was restored from this state or a later one, and has given numbers of its own.
func (s *State) Past(epoch Epoch) Past {
	lost := numbersLost * uint64(epoch-s.epoch)
	return Past{
		Epoch: epoch, Session: s.lastSession + SessionID(lost), Grant: s.lastGrant + GrantID(lost), Waiter: s.lastWaiter + WaiterID(lost),
		Clusters: s.recovery.clusters,
	}
}

// LongestLease is how long a client can believe, after its last contact, that it holds something of this state; but see Lasting.
func (s *State) LongestLease() (longest Duration) {
	if s.recovery.quiet < instantMax { // clients of the cluster before this one
		longest = s.spanTo(s.recovery.quiet)
	}
	for ss := range s.sessions.Ascend {
		longest = max(longest, ss.ttl)
	}
	// A hold may have been extended after the backup, and a wait may have ended with a hold.
	for g := range s.grants.Ascend {
		if g.session == ReservedSession && g.kind != holderNobody {
			longest = max(longest, g.span, s.spanTo(g.until))
		}
	}
	for w := range s.parked.Ascend {
		if w.session == ReservedSession {
			longest = max(longest, w.maxHold)
		}
	}
	return max(longest, Duration(s.space.LongestLease()))
}

// A Lasting is a hold that no clock ends soon.
type Lasting struct{ Name, Owner string }

// Lasting lists holds of clients without a session that end after d, or never, as a lock in Redis without an expiry does. Its client believes in it
// whatever happens to the cluster. The list has at most limit of them; all is their number. (What clients of etcd hold ends with a lease, or it is a
// key of their own, which a backup keeps. But a place in a queue can lose its lease: somebody has written to it without one.)
func (s *State) Lasting(d Duration, limit int) (list []Lasting, all int) {
	for g := range s.grants.Ascend {
		if g.session != ReservedSession {
			break // the others have greater numbers
		}
		if g.kind == holderNobody || s.endsWithALease(g) || g.until > 0 && max(g.span, s.spanTo(g.until)) <= d {
			continue
		}
		if all++; len(list) < limit {
			list = append(list, Lasting{g.name, g.holder().shown()})
		}
	}
	return list, all
}

// endsWithALease tells whether a hold is that of a key, and not for ever.
func (s *State) endsWithALease(g *grant) bool {
	if g.kind != holderKey {
		return false
	}
	key := s.space.Pair(g.owner)
	return key == nil || key.Lease != 0 || key.Use != keyspace.Queued
}
