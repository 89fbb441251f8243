package bootstrap

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// A node that has lost its disk has only its Join addresses, the seeds, to remind it of its
// cluster. n1, n2 and n3 are members; n1 restarts empty, and n4 and n5 start with its flags. These
// three could form a cluster before n2 and n3 reach them, or during a partition. F0 allows that,
// because five nodes are too few for two clusters of three, but n1 would then have counted twice.

// silentQuorum implements F7. It returns the seeds that do not respond, once for each node behind
// them, if these could be a quorum and no operator has confirmed that they are none.
func (f *formation) silentQuorum(now time.Duration) (silent []string) {
	contacted := f.contacted(now)
	for _, address := range f.join {
		switch s := f.seeds[address]; {
		case address == f.address, slices.ContainsFunc(contacted, func(o observation) bool { return o.Address == address }):
		case len(s.nodes) == 0:
			silent = append(silent, address)
		case s.silent > 0:
			silent = append(silent, slices.Repeat([]string{address}, s.unheard())...)
		}
	}
	//fault:silent-quorum-ignored true
	if len(silent) <= f.expect/2 || f.alone || f.replacesLostCluster(now) {
		return nil
	}
	return silent
}

// unheard returns how many of the nodes behind a name have responded at none of their addresses.
func (s seedState) unheard() int {
	heard := make(map[member.Ref]bool)
	for _, r := range s.nodes {
		heard[r] = true
	}
	return max(0, s.size-len(heard))
}

// SeedProblem describes why F7 might not protect this member after the loss of its disk, or returns
// "". It resolves names, and returns "" if ctx ends first.
func (d *Driver) SeedProblem(ctx context.Context) string {
	if d.Passive || d.Expect == 0 {
		return ""
	}
	const danger = "if this node loses its disk, it can form a second cluster"
	var omitted []string
	for _, voter := range d.Peers.Members.Voters() {
		switch {
		case voter.ID == d.ID:
		case d.Alone:
			return "bootstrap-alone is still set: " + danger
		case !d.isSeed(ctx, voter.Address):
			omitted = append(omitted, voter.Address)
		}
	}
	if omitted == nil || ctx.Err() != nil {
		return ""
	}
	return fmt.Sprintf("join omits %s: %s", strings.Join(omitted, ", "), danger)
}

func (d *Driver) isSeed(ctx context.Context, address string) bool {
	if slices.Contains(d.Seeds, address) {
		return true
	}
	seeds, _ := member.ResolveAll(ctx, net.DefaultResolver, d.Seeds) // a name that fails lists no node
	return slices.ContainsFunc(member.Resolve(ctx, address), func(a string) bool { return slices.Contains(seeds, a) })
}
