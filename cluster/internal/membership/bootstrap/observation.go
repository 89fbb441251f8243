package bootstrap

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

type observationKey struct {
	member.Ref
	address string
}

type observation struct {
	peers.NodeReport
	at time.Duration
}

// report returns this node's report.
func (f *formation) report(now time.Duration) peers.NodeReport {
	r := peers.NodeReport{
		Ref: f.self.Ref, Boot: f.boot, Address: f.address, Expect: f.expect, Level: f.level, AwaitBackup: f.awaitBackup,
		Promised: f.self.Promised, Cluster: f.self.Cluster, SeenCluster: f.seenCluster(),
	}
	for _, p := range f.self.InitialMembers {
		r.PendingMembers = append(r.PendingMembers, p.ID)
	}
	for _, s := range f.recent(now) {
		if len(r.KnownPeers) < peers.KnownMax {
			r.KnownPeers = append(r.KnownPeers, s.Address)
		}
	}
	return r
}

// observe records another node's report.
func (f *formation) observe(now time.Duration, r peers.NodeReport) {
	if r.Boot == f.boot {
		return // the report is this process's own
	}
	f.remember(r)
	if r.Ref == f.self.Promised && r.Promised != (member.Ref{}) && r.Promised != r.Ref {
		// It will never bootstrap a cluster (F3). A report without a promise proves nothing,
		// because it might predate the proposal.
		f.abdicated = r.Ref
	}
	if !r.Empty() || r.Expect == 0 || r.ID == f.self.ID {
		delete(f.knownCandidates, r.ID)
	} else if _, ok := f.knownCandidates[r.ID]; ok || len(f.knownCandidates) < seenMax {
		f.knownCandidates[r.ID] = r.Address
	}
	key := observationKey{r.Ref, r.Address}
	if _, ok := f.seen[key]; ok || len(f.seen) < seenMax {
		f.seen[key] = observation{NodeReport: r, at: now}
	}
	f.addHints(now, r.KnownPeers)
	maps.DeleteFunc(f.seen, func(_ observationKey, s observation) bool { return now-s.at > stuckAfter })
}

// recordIDConflict records whether a node reports this node's ID as in use. That holds until
// another member contradicts it, or the reporting node also loses its disk.
func (f *formation) recordIDConflict(from peers.NodeReport, taken bool) {
	switch {
	case taken && !from.Empty():
		f.conflictSource = from.ID
	case !from.Empty() || from.ID == f.conflictSource:
		f.conflictSource = ""
	}
}

// addHints records addresses reported by other nodes, and forgets those not reported recently.
func (f *formation) addHints(now time.Duration, addresses []string) {
	maps.DeleteFunc(f.hints, func(_ string, at time.Duration) bool { return now-at > stuckAfter })
	for _, address := range addresses {
		if _, ok := f.hints[address]; ok || len(f.hints) < hintsMax {
			f.hints[address] = now
		}
	}
}

// addresses returns the addresses to probe: Join addresses, contacted nodes, and hints.
func (f *formation) addresses() []string {
	all := slices.Clone(f.join)
	if f.sighting.Address != "" {
		all = append(all, f.sighting.Address)
	}
	for key := range f.seen {
		all = append(all, key.address)
	}
	for address := range f.hints {
		all = append(all, address)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	return slices.DeleteFunc(all, func(a string) bool { return a == f.address })
}

// contacted returns all recently contacted nodes, sorted by ID. If a node is a copy or
// misconfigured, several can share an ID, even this node's.
func (f *formation) contacted(now time.Duration) []observation {
	list := slices.SortedFunc(maps.Values(f.seen), func(a, b observation) int { return strings.Compare(a.ID, b.ID) })
	return slices.DeleteFunc(list, func(s observation) bool { return now-s.at > recentFor })
}

// recent returns the recently contacted nodes, sorted by ID. It omits IDs that several nodes share.
func (f *formation) recent(now time.Duration) (alone []observation) {
	all := f.contacted(now)
	for i, s := range all {
		if s.ID != f.self.ID && (i == 0 || all[i-1].ID != s.ID) && (i+1 == len(all) || all[i+1].ID != s.ID) {
			alone = append(alone, s)
		}
	}
	return alone
}

// sameID returns the other nodes that have the given ID.
func (f *formation) sameID(now time.Duration, id string) []observation {
	return slices.DeleteFunc(f.contacted(now), func(s observation) bool { return s.ID != id })
}

// cluster returns a recently contacted node that is in a cluster, if there is one.
func (f *formation) cluster(now time.Duration) (observation, bool) {
	for _, s := range f.recent(now) {
		if !s.Empty() {
			return s, true
		}
	}
	return observation{}, false
}

// peers returns the empty nodes that expect the same number of nodes as this one.
func (f *formation) peers(now time.Duration) []observation {
	return slices.DeleteFunc(f.recent(now), func(s observation) bool { return !s.Empty() || s.Expect != f.expect })
}

// last returns a node's latest report, or the zero value if there is no recent one.
func (f *formation) last(r member.Ref) (latest observation) {
	for key, s := range f.seen {
		if key.Ref == r && s.at >= latest.at {
			latest = s
		}
	}
	return latest
}
