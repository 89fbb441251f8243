package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
)

// tokensUnknown exceeds the tokens that a cluster issues in the months after a backup, at 100,000
// per second.
const tokensUnknown = 1 << 40

// FloorAfter returns the floor for a cluster that replaces this state's. now is that cluster's
// Floor.
//
// Normally the result is now. But a counter that was ahead of its floor can have kept its lead, and
// if it still seems to be ahead, the clocks do not say how far it has moved since the backup.
func (s *State) FloorAfter(now api.Token) api.Token {
	floor := s.lastToken + 1
	if floor > now {
		floor += tokensUnknown
	}
	//fault:restore-forgets-lead false
	if s.floor > 0 && now > s.floor {
		floor += now - s.floor
	}
	return max(floor, now)
}

// Past returns the Past of a cluster that replaces this state's, which had the given ID.
func (s *State) Past(cluster string) api.Past {
	earlier := s.recovery.clusters
	return api.Past{Clusters: append([]string{cluster}, earlier[:min(len(earlier), codec.ClustersMax-1)]...)}
}

// coveredSpanMax is the longest span of a sessionless hold that LongestLease counts. Short holds
// are taken all the time, so there were probably others like them when the cluster was lost. Long
// ones are rare, and waiting for one would block all names for its sake.
const coveredSpanMax = 5 * 60 * api.Second

// LongestLease returns how long a cluster that replaces this state's must grant nothing, because
// clients might rely on holds that it does not know. It is the longest TTL of a session or an etcd
// lease, or span of a sessionless hold or waiter. Spans above five minutes and leases above
// api.TTLMax do not count: see Carried.
func (s *State) LongestLease() (longest api.Duration) {
	//fault:backup-forgets-wait false
	if s.recovery.graceEnd < api.InstantMax { // clients of the previous cluster (W2)
		longest = s.spanTo(s.recovery.graceEnd)
	}
	for ss := range s.sessions.Ascend {
		longest = max(longest, ss.ttl)
	}
	cover := func(span api.Duration) {
		//fault:long-hold-stops-all true
		if span <= coveredSpanMax {
			longest = max(longest, span)
		}
	}
	for g := range s.grants.Ascend {
		if g.session != api.ReservedSession {
			break // ReservedSession sorts first
		}
		if g.kind != holderNobody {
			cover(g.span)
		}
	}
	for w := range s.parked.Ascend {
		if w.manual != nil {
			cover(w.manual.TTL)
		} else if w.session == api.ReservedSession {
			cover(w.maxHold)
		}
	}
	return max(longest, api.Duration(s.space.LongestLease(int64(api.TTLMax))))
}
