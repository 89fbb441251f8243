package cluster

import (
	"cmp"

	"github.com/lockd-io/lockd/cluster/internal/membership/autopilot"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport"
)

// A fleetDiscovery has the autopilot's streams instead of gossip.
type fleetDiscovery struct {
	node  *Node
	pilot *autopilot.Pilot
}

func (d fleetDiscovery) serve(conn *transport.Conn) {
	if conn.Kind == transport.KindGossip {
		conn.Close()
		return
	}
	d.pilot.Serve(d.node.ctx, conn)
}

func (d fleetDiscovery) clocks() map[string]api.WallTime { return d.pilot.Clocks() }

func (d fleetDiscovery) rival() *member.Rival {
	return cmp.Or(d.node.peers.Rival(), d.pilot.Status().Rival)
}
