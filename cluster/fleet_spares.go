package cluster

import (
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/autopilot"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// sparesReportWithin is how many heartbeat timeouts the spares need to find a new leader.
const sparesReportWithin = 4

// fleetSpares are the nodes beyond Config.StandbysMax, and those that are yet to be added.
type fleetSpares struct {
	node  *Node
	pilot *autopilot.Pilot
}

func (s fleetSpares) selfIsSpare() bool { return s.node.raft.LastIndex() == 0 }

// selfIsConnected stays true while a spare is being made a standby.
func (s fleetSpares) selfIsConnected() bool {
	n := s.node
	if n.cfg.StandbysMax == 0 || n.caughtUp.Load() != nil || n.leadership.Current().Proposer != nil {
		return false
	}
	return s.pilot.Status().Connected
}

func (s fleetSpares) outdated() []admin.NodeLevel {
	roster := s.pilot.Status().Roster
	if roster == nil || roster.Outdated.ID == "" {
		return nil
	}
	return []admin.NodeLevel{{ID: roster.Outdated.ID, Latest: roster.Outdated.Level}}
}

func (s fleetSpares) reportWithin() time.Duration {
	return sparesReportWithin * s.node.cfg.HeartbeatTimeout
}
