package bootstrap

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/internal/usertext"
)

// A seedState is what is known about a Join address.
type seedState struct {
	asked  bool         // a call has completed, successfully or not
	nodes  []member.Ref // the nodes that responded last time, possibly including this one
	silent int          // how many of the name's addresses did not respond
	size   int          // how many nodes the name's addresses represent
}

// countNodes returns the number of nodes behind a DNS name's addresses. A node can have both an
// IPv4 and an IPv6 address.
func countNodes(resolved []string) int {
	six := 0
	for _, target := range resolved {
		if ip, err := netip.ParseAddrPort(target); err == nil && ip.Addr().Is6() {
			six++
		}
	}
	return max(six, len(resolved)-six)
}

// missing returns the number of unknown nodes, at least one, behind a name with unresponsive
// addresses. Known nodes might also be at those addresses.
func (s seedState) missing(self member.Ref, candidates []observation) int {
	known := map[member.Ref]bool{self: true}
	for _, r := range s.nodes {
		known[r] = true
	}
	for _, o := range candidates {
		known[o.Ref] = true
	}
	return max(1, min(s.silent, s.size-len(known)))
}

// recordSeed records the result of a call to a Join address.
func (f *formation) recordSeed(address string, s seedState) {
	s.asked = true
	f.seeds[address] = s
}

// candidates returns the other nodes that might bootstrap a cluster: recently contacted empty
// nodes, whatever number they expect, and Join addresses at which no node is known. With
// BootstrapAlone, addresses that did not respond are not counted.
func (f *formation) candidates(now time.Duration) (heard []observation, silent []string) {
	recent := f.recent(now)
	heard = slices.DeleteFunc(slices.Clone(recent), func(s observation) bool { return !s.Empty() || s.Expect == 0 })
	present := func(r member.Ref) bool {
		return r == f.self.Ref || slices.ContainsFunc(recent, func(s observation) bool { return s.Ref == r })
	}
	for _, address := range f.join {
		s := f.seeds[address]
		if address == f.address || f.alone && s.asked {
			continue
		}
		if s.hasSilentNode() || !slices.ContainsFunc(s.nodes, present) {
			silent = append(silent, slices.Repeat([]string{address}, s.missing(f.self.Ref, heard))...)
		}
	}
	// A node that responded earlier and is now silent might bootstrap a cluster on the other side
	// of a partition. It might also be one of the silent addresses, so take the longer list to
	// avoid counting a node twice.
	var gone []string
	for id, address := range f.knownCandidates {
		if !f.alone && !slices.ContainsFunc(recent, func(s observation) bool { return s.ID == id }) {
			gone = append(gone, address)
		}
	}
	if len(gone) > len(silent) {
		slices.Sort(gone)
		silent = gone
	}
	return heard, silent
}

// tooManyCandidates implements F0: it reports whether this node knows of enough nodes for two
// clusters of the expected size.
func (f *formation) tooManyCandidates(now time.Duration) bool {
	heard, silent := f.candidates(now)
	//fault:split-bootstrap false
	return 1+len(heard)+len(silent) >= 2*f.expect
}

// candidateConflict describes why F0 blocks progress, or returns "".
func (f *formation) candidateConflict(now time.Duration) string {
	heard, silent := f.candidates(now)
	if f.expect == 0 || !f.tooManyCandidates(now) {
		return ""
	}
	known := 1 + len(heard) + len(silent)
	var others []string
	for _, s := range heard {
		others = append(others, fmt.Sprintf("%s at %s expects %d", s.ID, s.Address, s.Expect))
	}
	for _, address := range slices.Compact(silent) {
		others = append(others, "no response from "+address)
	}
	advice := "give all nodes of a cluster the same bootstrap-expect: the number of nodes"
	if f.expect == 1 && len(heard) == 0 {
		advice += ". To make this node bootstrap its own cluster anyway, set bootstrap-alone"
	}
	return fmt.Sprintf("expects %d (bootstrap-expect), but %d nodes could bootstrap, which might create "+
		"several clusters: %s; %s",
		f.expect, known, strings.Join(others, ", "), advice)
}

// waitingFor describes in one sentence why this empty node is not a member yet.
func (f *formation) waitingFor(now time.Duration) string {
	if sameID := f.sameID(now, f.self.ID); len(sameID) > 0 {
		if r := sameID[0]; r.Ref == f.self.Ref {
			return fmt.Sprintf("another process runs on a copy of this data directory, at %s: stop one of them "+
				"and empty its directory", r.Address)
		}
		return fmt.Sprintf("the node at %s also has the id %s: give one of them another id", sameID[0].Address, f.self.ID)
	}
	if f.conflictSource != "" {
		return fmt.Sprintf("the cluster has a member %s with another data directory: if its disk was lost or emptied, this "+
			"node can replace it: %s; if that is another host, give this node its own id",
			f.self.ID, usertext.Command(membersCommand+"replace", f.self.ID, f.self.ID, f.address))
	}
	if s, found := f.cluster(now); found {
		if slices.Contains(s.PendingMembers, f.self.ID) {
			return fmt.Sprintf("%s bootstrapped cluster %s and is about to add this node", s.ID, s.Cluster)
		}
		return fmt.Sprintf("%s is in cluster %s, and this node waits to be added to it: %s",
			s.ID, s.Cluster, usertext.Command(membersCommand+"add", f.self.ID, f.address))
	}
	if now < f.sightedUntil && f.seenCluster().Known() {
		return fmt.Sprintf("was contacted by cluster %s, and is looking for its members", f.seenCluster())
	}
	if why := f.remembered(); why != "" {
		return why + adviceSilentCluster
	}
	peers := f.peers(now)
	if p := f.self.Promised; p != (member.Ref{}) && p != f.self.Ref && p != f.abdicated &&
		now-max(f.started, f.last(p).at) > stuckAfter {
		return fmt.Sprintf("has promised to join %s, which does not respond: restart %s. "+
			"If its data is permanently lost and no node has a cluster id, empty the data directories of "+
			"all nodes and start over", p.ID, p.ID)
	}
	if id, at := f.duplicate(now); id != "" {
		return fmt.Sprintf("two nodes have the id %s, at %s: give one of them another id", id, strings.Join(at, " and "))
	}
	if text := cmp.Or(f.awaitedSeeds(now), f.candidateConflict(now)); text != "" {
		return text
	}
	for _, s := range f.recent(now) {
		if s.Expect != 0 && s.Expect != f.expect && len(peers)+1 < f.expect {
			return fmt.Sprintf("expects %d nodes, but %s at %s expects %d: give all nodes the same bootstrap-expect",
				f.expect, s.ID, s.Address, s.Expect)
		}
	}
	if why := f.shortJoin(now); why != "" {
		return why
	}
	switch p := f.self.Promised; {
	case f.expect == 0:
		return "no cluster found yet: to be added to one, give the address of a member in join; to form one, set " +
			"bootstrap-expect to its number of nodes"
	case len(peers)+1 < f.expect:
		return f.progress(now)
	case f.tooEarly(now) != "":
		return f.tooEarly(now)
	case p == f.self.Ref:
		return fmt.Sprintf("has %d of %d promises to form a cluster; a node gives none until it has run for its "+
			"bootstrap-wait", len(f.promisedPeers(now))+1, f.expect)
	case p != member.Ref{}:
		return fmt.Sprintf("has promised to join %s, which forms the cluster", p.ID)
	default:
		return "waits for a node with a lower id to propose the cluster"
	}
}

// progress describes how many of the expected nodes are present.
func (f *formation) progress(now time.Duration) string {
	return fmt.Sprintf("found %d of %d empty nodes to form a cluster", min(len(f.peers(now))+1, f.expect), f.expect)
}

// duplicate returns an ID that several other nodes share, and their addresses.
func (f *formation) duplicate(now time.Duration) (id string, at []string) {
	for _, s := range f.contacted(now) {
		if all := f.sameID(now, s.ID); len(all) > 1 {
			for _, s := range all {
				at = append(at, s.Address)
			}
			slices.Sort(at)
			return s.ID, slices.Compact(at)
		}
	}
	return "", nil
}
