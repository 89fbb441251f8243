package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// tokensUnknown exceeds the tokens that a cluster issues in the months after a backup, at 100,000
// per second.
const tokensUnknown = 1 << 40

// FloorAfter returns the floor for a cluster that replaces this state's. saved and now are the
// floors at the time of the backup and at present, or 0 if the clock was not plausible.
//
// Normally that is now. But a counter that was ahead of the clock can have kept its lead, and if it
// still seems to be ahead, the clock says nothing about how far it has moved since the backup.
func (s *State) FloorAfter(saved, now api.Token) api.Token {
	floor := s.lastToken + 1
	if floor > now {
		floor += tokensUnknown
	}
	if saved > 0 && now > saved {
		floor += now - saved
	}
	return max(floor, now)
}

// Past returns the Past of a cluster that replaces this state's, which had the given ID.
func (s *State) Past(cluster string) api.Past {
	earlier := s.recovery.clusters
	return api.Past{Clusters: append([]string{cluster}, earlier[:min(len(earlier), codec.ClustersMax-1)]...)}
}

// LongestLease returns how long after its last contact a client of this state can still consider
// itself a holder. Lasting lists the exceptions.
func (s *State) LongestLease() (longest api.Duration) {
	if s.recovery.graceEnd < api.InstantMax { // clients of the previous cluster
		longest = s.spanTo(s.recovery.graceEnd)
	}
	for ss := range s.sessions.Ascend {
		longest = max(longest, ss.ttl)
	}
	// After the backup, a hold might have been extended, or a wait granted.
	for g := range s.grants.Ascend {
		if g.session == api.ReservedSession && g.kind != holderNobody {
			longest = max(longest, g.span, s.spanTo(g.until))
		}
	}
	for w := range s.parked.Ascend {
		if w.session == api.ReservedSession {
			longest = max(longest, w.maxHold)
		}
	}
	return max(longest, api.Duration(s.space.LongestLease()))
}

// A Lasting is a hold that does not expire soon.
type Lasting struct{ Name, Owner string }

// Lasting returns up to limit sessionless holds that expire after d or never, such as a Redis lock
// without a TTL, and their total number. Their clients rely on them whatever happens to the
// cluster.
//
// An etcd client's hold normally ends with its lease, or is a plain key that the backup preserves.
// It is listed only if it is a queue key that was overwritten without its lease.
func (s *State) Lasting(d api.Duration, limit int) (list []Lasting, all int) {
	for g := range s.grants.Ascend {
		if g.session != api.ReservedSession {
			break // ReservedSession sorts first
		}
		if g.kind == holderNobody || s.endsWithALease(g) || g.until > 0 && max(g.span, s.spanTo(g.until)) <= d {
			continue
		}
		all++
		if len(list) < limit {
			list = append(list, Lasting{g.name, g.holder().shown()})
		}
	}
	return list, all
}

// endsWithALease reports whether a hold belongs to an etcd key and cannot last forever.
func (s *State) endsWithALease(g *grant) bool {
	if g.kind != holderKey {
		return false
	}
	key := s.space.Pair(g.owner)
	return key == nil || key.Lease != 0 || key.Use != keyspace.Queued
}
