package bootstrap

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// A node that has lost its disk has only its Join addresses, the seeds, to remind it of its
// cluster. n1, n2 and n3 are members; n1 restarts empty, and n4 and n5 start with its flags. These
// three could form a cluster before n2 and n3 reach them, or during a partition. F0 allows that,
// because five nodes are too few for two clusters of three, but n1 would then have counted twice.

// silentQuorum implements F7. It returns the seeds that do not respond, if the nodes behind them
// could be a quorum and no operator has confirmed that they are none.
func (f *formation) silentQuorum(now time.Duration) (silent []string) {
	heard := []string{f.address}
	for _, o := range f.contacted(now) {
		heard = append(heard, o.Address)
	}
	nodes := 0
	for _, address := range f.join {
		if unheard := f.seeds[address].unheard(); unheard > 0 && !slices.Contains(heard, address) {
			silent = append(silent, address)
			nodes += unheard
		}
	}
	//fault:silent-quorum-ignored true
	if nodes <= f.expect/2 || f.alone || f.replacesLostCluster(now) {
		return nil
	}
	return silent
}

// unheard returns how many of the nodes behind a name have responded at none of their addresses.
func (s seedState) unheard() int {
	if !s.asked {
		return seenMax // a name can stand for any number
	}
	heard := make(map[member.Ref]bool)
	for _, r := range s.nodes {
		heard[r] = true
	}
	return min(s.silent, s.size-len(heard))
}

// SeedProblem describes why F7 might not protect this member after the loss of its disk, or returns
// "". It resolves names until ctx ends.
func (d *Driver) SeedProblem(ctx context.Context, voters []member.Member) string {
	const danger = ": if this node loses its disk, it can form a second cluster"
	others := slices.DeleteFunc(slices.Clone(voters), func(v member.Member) bool { return v.ID == d.ID })
	switch {
	case d.Passive || d.Expect == 0 || len(others) == 0:
		return ""
	case d.Alone:
		return "bootstrap-alone is still set" + danger
	case min(len(others), len(voters)/2+1) <= d.Expect/2: // F7 would overlook that many
		return fmt.Sprintf("bootstrap-expect is %d, and there are only %d voters%s", d.Expect, len(voters), danger)
	}
	for _, voter := range others {
		if d.hasOwnSeed(ctx, voter.Address) {
			continue
		}
		if ctx.Err() != nil {
			return "DNS is too slow to tell whether join lists " + voter.Address
		}
		return "join has no entry of its own for " + voter.Address + danger
	}
	return ""
}

// hasOwnSeed reports whether a seed stands for an address and no other node. A name for several
// nodes does not count, because it might list only those that are reachable.
func (d *Driver) hasOwnSeed(ctx context.Context, address string) bool {
	if slices.Contains(d.Seeds, address) {
		return true
	}
	wanted := member.Resolve(ctx, address)
	isWanted := func(address string) bool { return slices.Contains(wanted, address) }
	return slices.ContainsFunc(d.Seeds, func(seed string) bool {
		resolved := member.Resolve(ctx, seed)
		return countNodes(resolved) == 1 && slices.ContainsFunc(resolved, isWanted)
	})
}
