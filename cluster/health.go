package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// MembersHealth polls all members, and returns their reports in ID order once each has responded or
// timed out. Every call connects to every member, so it is for diagnostics, not for decisions.
func (n internalNode) MembersHealth(ctx context.Context) []admin.NodeHealth {
	return n.pollHealth(ctx, false)
}

// ExamineMembers is MembersHealth, but each member first commits a command, and each voter checks
// its links again. A member that fails needs testCommandTimeout to say so.
func (n internalNode) ExamineMembers(ctx context.Context) []admin.NodeHealth {
	return n.pollHealth(ctx, true)
}

func (n internalNode) pollHealth(ctx context.Context, fresh bool) []admin.NodeHealth {
	status, _ := n.Status(ctx) // never fails
	all := make([]admin.NodeHealth, len(status.Nodes))
	var polls sync.WaitGroup
	for i, m := range status.Nodes {
		all[i].ID = m.ID
		if m.ID == n.cfg.ID || n.spares.selfIsSpare() { // members respond only to members
			continue
		}
		polls.Go(func() {
			r, err := n.peers.Query(ctx, m.ID, peers.Request{Kind: peers.RequestHealth, Fresh: fresh})
			if err == nil && r.Health != nil {
				h := *r.Health
				// The member responded after this node had applied status.AppliedIndex.
				h.ID = m.ID
				h.Responded = true
				h.Behind = uint64(max(status.AppliedIndex, h.Applied) - h.Applied)
				all[i] = h
			}
		})
	}
	own := n.testedHealth(fresh)
	polls.Wait()
	own.Applied = n.machine.AppliedIndex() // as of the last response
	for _, h := range all {
		own.Behind = max(own.Behind, uint64(max(h.Applied, own.Applied)-own.Applied))
	}
	if i := slices.IndexFunc(all, func(h admin.NodeHealth) bool { return h.ID == own.ID }); i >= 0 {
		all[i] = *own
	}
	for i := range all {
		if all[i].Responded {
			all[i].WallClock, _ = n.clockOf(all[i].ID) // each response has renewed it
		}
	}
	return all
}

func (n *Node) ownHealth() *admin.NodeHealth {
	join := n.driver.SeedProblem(n.members.Voters())
	status, _ := n.internal().Status(n.ctx) // never fails
	space := n.storage.Space()
	links, _ := n.links()
	troubles, mirrorProblem := n.mirroring()
	return &admin.NodeHealth{
		ID: status.Node, Responded: true, Term: status.Term, Applied: status.AppliedIndex,
		DiskFree: space.Free, DiskSize: space.Size, DiskLow: space.Low,
		Waiting: status.Waiting, Condition: status.Condition, Links: links, Join: join,
		Commits: n.machine.History.Commits(), ClientCertificates: n.port.ClientCertificates(),
		Quotas: n.port.Usage().NearQuotas(), Mirror: mirrorProblem, MirrorTroubles: troubles, Rival: n.rivalProblem(),
		Overload: n.port.Overload(), CommitWait: n.commitWait(),
	}
}

func (n *Node) rivalProblem() string {
	rival := n.discovery.rival()
	if rival == nil {
		return ""
	}
	return fmt.Sprintf("a second cluster can grant the same locks: node %q at %s is in cluster %s, "+
		"but this node is in cluster %s", rival.ID, rival.Address, rival.Cluster, n.identity.ClusterID())
}
