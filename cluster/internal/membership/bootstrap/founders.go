package bootstrap

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// A seedState is what is known about an address of Join.
type seedState struct {
	asked  bool         // a call has ended, with or without an answer
	nodes  []member.Ref // the nodes that answered last time, this node included if the address is its own
	silent int          // how many addresses of the name did not answer
	size   int          // how many nodes the name has, by its addresses
}

// sizeOf returns the number of nodes at the addresses of one name. A node may have one address of each kind, IPv4 and IPv6.
func sizeOf(places []string) int {
	six := 0
	for _, place := range places {
		if ip, err := netip.ParseAddrPort(place); err == nil && ip.Addr().Is6() {
			six++
		}
	}
	return max(six, len(places)-six)
}

// missing returns how many nodes of a name with silent addresses are unknown, at least one. Those that are known may be at the silent
// addresses, too.
func (s seedState) missing(self member.Ref, founders []observation) int {
	known := map[member.Ref]bool{self: true}
	for _, r := range s.nodes {
		known[r] = true
	}
	for _, o := range founders {
		known[o.Ref] = true
	}
	return max(1, min(s.silent, s.size-len(known)))
}

// seedAnswered records the result of a call to an address of Join.
func (f *formation) seedAnswered(address string, s seedState) {
	s.asked = true
	f.seeds[address] = s
}

// possibleFounders returns the nodes that might found a cluster, besides this one: the empty nodes
// that were heard from lately, whatever number they expect, and the addresses of Join at which no
// node is known. A node with BootstrapAlone does not count addresses that did not answer.
func (f *formation) possibleFounders(now time.Duration) (heard []observation, silent []string) {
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
		if !s.asked || s.silent > 0 || len(s.nodes) == 0 || !slices.ContainsFunc(s.nodes, present) {
			silent = append(silent, slices.Repeat([]string{address}, s.missing(f.self.Ref, heard))...)
		}
	}
	// A node that was heard from earlier and is silent now may found a cluster on the other side of
	// a network partition. It may also be one of the silent addresses. So take the longer of the
	// two lists, in order not to count a node twice.
	var gone []string
	for id, address := range f.knownFounders {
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

// tooManyFounders is F0: it tells whether this node knows of enough nodes for two clusters of the
// expected size.
func (f *formation) tooManyFounders(now time.Duration) bool {
	heard, silent := f.possibleFounders(now)
	//fault:split-bootstrap false
	return 1+len(heard)+len(silent) >= 2*f.expect
}

// founderConflict describes what F0 waits for; "" if nothing.
func (f *formation) founderConflict(now time.Duration) string {
	heard, silent := f.possibleFounders(now)
	if f.expect == 0 || !f.tooManyFounders(now) {
		return ""
	}
	known := 1 + len(heard) + len(silent)
	var others []string
	for _, s := range heard {
		others = append(others, fmt.Sprintf("%s at %s expects %d", s.ID, s.Address, s.Expect))
	}
	for _, address := range slices.Compact(silent) {
		others = append(others, "nobody answers at "+address)
	}
	advice := "give all nodes of one cluster the same bootstrap-expect: their number"
	if f.expect == 1 && len(heard) == 0 {
		advice += ". If this node is to found a cluster of its own all the same, say so (bootstrap-alone)"
	}
	return fmt.Sprintf("expects %d (bootstrap-expect), but %d nodes could found a cluster, so that there could be several: %s; %s",
		f.expect, known, strings.Join(others, ", "), advice)
}

// waitingFor describes in one sentence why this empty node is not a member yet.
func (f *formation) waitingFor(now time.Duration) string {
	if sameID := f.sameID(now, f.self.ID); len(sameID) > 0 {
		if r := sameID[0]; r.Ref == f.self.Ref {
			return fmt.Sprintf("another process runs on a copy of this data directory, at %s: stop one of them and empty its directory", r.Address)
		}
		return fmt.Sprintf("the node at %s has the id %s too: give one of them another", sameID[0].Address, f.self.ID)
	}
	if f.takenBy != "" {
		return fmt.Sprintf("the cluster has a member %s with another data directory: if its disk was lost or emptied, this node can take its place: "+
			"lockd members replace %s %s %s; if that is another machine, give this one an id of its own", f.self.ID, f.self.ID, f.self.ID, f.address)
	}
	if s, found := f.cluster(now); found {
		if slices.Contains(s.PendingMembers, f.self.ID) {
			return fmt.Sprintf("%s founded cluster %s and is about to add this node", s.ID, s.Cluster)
		}
		return fmt.Sprintf("%s is in cluster %s, and this node waits to be added to it: lockd members add %s %s", s.ID, s.Cluster, f.self.ID, f.address)
	}
	peers := f.peers(now)
	if p := f.self.Promised; p != (member.Ref{}) && p != f.self.Ref && p != f.abdicated && now-max(f.started, f.last(p).at) > stuckAfter {
		return fmt.Sprintf("has promised to join %s, which does not answer: start %s again. "+
			"If its data is lost for good, and no node has a cluster id, empty the data directories of all nodes and start over", p.ID, p.ID)
	}
	if id, at := f.duplicate(now); id != "" {
		return fmt.Sprintf("two nodes have the id %s, at %s: give one of them another", id, strings.Join(at, " and "))
	}
	if text := f.founderConflict(now); text != "" {
		return text
	}
	for _, s := range f.recent(now) {
		if s.Expect != 0 && s.Expect != f.expect && len(peers)+1 < f.expect {
			return fmt.Sprintf("expects %d nodes, but %s at %s expects %d: give all the same bootstrap-expect", f.expect, s.ID, s.Address, s.Expect)
		}
	}
	switch p := f.self.Promised; {
	case f.expect == 0:
		return "no cluster found yet: to be added to one, give the address of a member in join; to form one, set bootstrap-expect to its number of nodes"
	case len(peers)+1 < f.expect:
		return fmt.Sprintf("found %d of %d empty nodes to form a cluster", len(peers)+1, f.expect)
	case p == f.self.Ref:
		return fmt.Sprintf("has %d of %d promises to form a cluster", len(f.promisedPeers(now))+1, f.expect)
	case p != member.Ref{}:
		return fmt.Sprintf("has promised to join %s, which forms the cluster", p.ID)
	default:
		return "waits for a node with a lower id to propose the cluster"
	}
}

// duplicate returns an id that several other nodes have, and their addresses.
func (f *formation) duplicate(now time.Duration) (id string, at []string) {
	for _, s := range f.heard(now) {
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
