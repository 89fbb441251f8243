package cluster

import (
	"cmp"
	"maps"
	"slices"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// wallTime returns the time by which this node judges jobs: its own wall clock, unless a majority
// of the voters contradicts that. Clients prefer the leader, so one wrong clock would otherwise
// reject every tick.
//
// Only voters probe each other, so a non-voter learns the majority's clock from the leader.
func (n *Node) wallTime() api.WallTime {
	own, majority := n.peers.WallClock(), cmp.Or(n.majorityClock(), n.peers.RelayedClock())
	if majority == 0 || fsm.ClocksAgree(own, majority) {
		return own
	}
	return majority
}

// majorityClock returns the time on which a majority of the voters agrees, or 0 if this node's own
// readings show none.
func (n *Node) majorityClock() api.WallTime {
	clocks, voters := n.voterClocks()
	return fsm.MajorityClock(slices.Collect(maps.Values(clocks)), voters)
}

// voterClocks returns the voters' wall clocks that this node knows, by node ID, and the number of
// voters. This node counts as one, and so do the initial members while a cluster forms.
func (n *Node) voterClocks() (all map[string]api.WallTime, voters int) {
	all = make(map[string]api.WallTime)
	ids := append(n.voterIDs(), n.cfg.ID)
	if record := n.identity.Record(); !record.Formed() {
		for _, m := range record.InitialMembers {
			ids = append(ids, m.ID)
		}
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	for _, id := range ids {
		if clock, known := n.clockOf(id); known {
			all[id] = clock
		}
	}
	return all, len(ids)
}

func (n *Node) clockOf(id string) (now api.WallTime, known bool) {
	if id == n.cfg.ID {
		return n.peers.WallClock(), true
	}
	return n.peers.Clock(id)
}
