package cluster

import "github.com/lockd-io/lockd/cluster/internal/membership/autopilot"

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
