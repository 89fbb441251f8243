package bootstrap

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/internal/dnscache"
)

// An empty node has only its Join addresses, the seeds, to tell it that a cluster exists. Any one
// of them can be the only evidence. n1 is a cluster of one, and is restarting while n2, n3 and n4
// start with all four addresses. Or n1 is the only member of three that has kept its disk. F0 lets
// the empty nodes bootstrap, because four nodes are too few for two clusters of three, and they
// would grant the locks that n1 has granted.

// silentSeeds implements F7. It returns the seeds that do not respond, unless an operator has
// confirmed that no cluster runs there. A seed that fails the handshake has not responded.
func (f *formation) silentSeeds(now time.Duration) (silent []string) {
	//fault:silent-seed-ignored true
	if f.alone || f.replacesLostCluster(now) {
		return nil
	}
	heard := []string{f.address}
	for _, o := range f.contacted(now) {
		heard = append(heard, o.Address)
	}
	for _, address := range f.join {
		if f.seeds[address].hasSilentNode() && !slices.Contains(heard, address) {
			silent = append(silent, address)
		}
	}
	return silent
}

// shortJoin implements F8. It describes a Join list that leads to fewer nodes than a cluster is to
// have, or returns "". All nodes join through n1, say, which loses its disk while the others are
// down. With two new nodes, it would form a second cluster, and F7 would have nothing to wait for.
//
// Only a node that would bootstrap can tell: one that finds a cluster needs no other address.
func (f *formation) shortJoin(now time.Duration) string {
	named := map[member.Ref]bool{f.self.Ref: true}
	for _, address := range f.join {
		for _, r := range f.seeds[address].nodes {
			named[r] = true
		}
	}
	for _, o := range f.contacted(now) {
		if slices.Contains(f.join, o.Address) {
			named[o.Ref] = true
		}
	}
	//fault:short-join-bootstraps true
	if len(named) >= f.expect || f.replacesLostCluster(now) {
		return ""
	}
	return fmt.Sprintf("found no cluster, and forms none, because join leads to only %d of the other %d nodes "+
		"(bootstrap-expect is %d): list every member in join, and restart this node", len(named)-1, f.expect-1, f.expect)
}

// hasSilentNode reports whether a node behind a name has responded at none of its addresses.
func (s seedState) hasSilentNode() bool {
	heard := make(map[member.Ref]bool)
	for _, r := range s.nodes {
		heard[r] = true
	}
	return !s.asked || s.silent > 0 && len(heard) < s.size
}

// awaitedSeeds describes why F7 blocks progress, or returns "".
func (f *formation) awaitedSeeds(now time.Duration) string {
	silent := f.silentSeeds(now)
	if f.expect == 0 || silent == nil {
		return ""
	}
	text := fmt.Sprintf("waits for a response from %s: start or reconnect these nodes. "+
		"If one is this node, list its advertised address instead. "+
		"If they belong to no cluster and will not start, remove them from join", strings.Join(silent, ", "))
	if f.expect == 1 {
		return text + ", or set bootstrap-alone"
	}
	return f.progress(now) + ", and " + text
}

// SeedProblem describes why F7 might not protect this member after the loss of its disk, or returns
// "". It does not wait for DNS, and so misses a problem until the names have been looked up.
func (d *Driver) SeedProblem(voters []member.Member) string {
	const danger = ": if this node loses its disk, it can form a second cluster"
	others := slices.DeleteFunc(slices.Clone(voters), func(v member.Member) bool { return v.ID == d.ID })
	switch {
	case d.Passive || d.Expect == 0 || len(others) == 0:
		return ""
	case d.Alone:
		return "bootstrap-alone is still set" + danger
	}
	for _, voter := range others {
		if d.lacksOwnSeed(voter.Address) {
			return "join has no entry of its own for " + voter.Address + danger
		}
	}
	return ""
}

// lacksOwnSeed reports whether no seed stands for an address and no other node. A name for several
// nodes does not count, because it might list only those that are reachable.
func (d *Driver) lacksOwnSeed(address string) bool {
	if slices.Contains(d.Seeds, address) {
		return false
	}
	wanted, err := d.Peers.Names.Known(address)
	lacks := !errors.Is(err, dnscache.ErrPending)
	isWanted := func(address string) bool { return slices.Contains(wanted, address) }
	for _, seed := range d.Seeds { // all, so that the next call has every answer
		resolved, err := d.Peers.Names.Known(seed)
		if errors.Is(err, dnscache.ErrPending) || countNodes(resolved) == 1 && slices.ContainsFunc(resolved, isWanted) {
			lacks = false
		}
	}
	return lacks
}
