package cluster

import (
	"context"
	"sync"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// Health asks all members how they do, and returns when they have answered, or after some seconds. Each call opens a connection to each of them: for
// people who look, not for decisions. The order is that of the ids.
func (n *Node) Health(ctx context.Context) []admin.NodeHealth {
	status, _ := n.Status(ctx) // it has no error
	applied, all := make([]fsm.Index, len(status.Nodes)), make([]admin.NodeHealth, len(status.Nodes))
	before := n.machine.AppliedIndex()
	var asked sync.WaitGroup
	for i, m := range status.Nodes {
		all[i].ID = m.ID
		asked.Go(func() {
			said := *n.ownHealth()
			if m.ID != n.cfg.ID {
				var err error
				if said, err = n.askState(ctx, m.ID, peers.RequestHealth, fsm.Check{}); err != nil || said.Health == nil {
					return // it is down
				}
			}
			h := said.Health
			applied[i] = said.Index
			all[i] = admin.NodeHealth{ID: m.ID, Answers: true, Term: h.Term, DiskFree: h.DiskFree, DiskSize: h.DiskSize, DiskLow: h.DiskLow}
		})
	}
	asked.Wait()
	// The others have answered after this node had applied that: what they lack of it, they are behind. This node is behind what they had then.
	for i := range all {
		if all[i].ID == n.cfg.ID {
			applied[i] = n.machine.AppliedIndex()
			for _, other := range applied {
				all[i].Behind = max(all[i].Behind, uint64(max(other, applied[i])-applied[i]))
			}
		} else if all[i].Answers {
			all[i].Behind = uint64(max(before, applied[i]) - applied[i])
		}
	}
	return all
}

// ownHealth is what this node says of itself.
func (n *Node) ownHealth() *peers.Statement {
	space := n.storage.Space()
	return &peers.Statement{
		Check:  fsm.Check{Index: n.machine.AppliedIndex()},
		Health: &peers.Health{Term: fsm.Term(n.raft.CurrentTerm()), DiskFree: space.Free, DiskSize: space.Size, DiskLow: space.Low},
	}
}
