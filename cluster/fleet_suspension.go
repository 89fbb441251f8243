package cluster

import (
	"cmp"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/autopilot"
)

// A fleetSuspension is the autopilot's. Package autopilot says when it suspends a leader.
type fleetSuspension struct {
	node  *Node
	pilot *autopilot.Pilot
}

func (s fleetSuspension) active() bool { return s.pilot.Suspended() }

func (s fleetSuspension) reason() string {
	if s.node.suspended() {
		return cmp.Or(s.pilot.Status().Suspended, "the cluster is suspended")
	}
	return s.pilot.LeaderSuspended()
}

func (s fleetSuspension) quietFor() time.Duration {
	if s.node.machine.Restored() { // the autopilot might not know yet
		return s.pilot.QuietAfterRestore()
	}
	return s.pilot.QuietFor()
}
