package cluster

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// With Config.Voters, a node that is not a member still knows its cluster from the leader's roster.
// It reports that as its status, so that its clients find the members.

// isSpare reports whether the node has an autopilot but no log.
func (n *Node) isSpare() bool { return n.pilot != nil && n.raft.LastIndex() == 0 }

// isConnectedSpare reports whether the node is ready without a log. One that is being made a
// standby stays ready meanwhile.
func (n *Node) isConnectedSpare() bool {
	if n.cfg.StandbysMax == 0 || n.caughtUp.Load() != nil || n.leadership.Current().Proposer != nil {
		return false
	}
	return n.pilot.Status().Connected
}

// outdatedSpares returns a spare that runs an older version than the leader, if there is one.
func (n *Node) outdatedSpares() []admin.NodeLevel {
	if n.pilot == nil {
		return nil
	}
	roster := n.pilot.Status().Roster
	if roster == nil || roster.Outdated.ID == "" {
		return nil
	}
	return []admin.NodeLevel{{ID: roster.Outdated.ID, Latest: roster.Outdated.Level}}
}

// fleetHints returns the leader's address, if the autopilot knows it. A member that has moved
// otherwise needs every listed address, because all the other members might have moved too.
func (n *Node) fleetHints() []string {
	status := n.pilot.Status()
	if status.Leader != "" {
		return []string{status.Leader}
	}
	if at, known := n.members.Member(n.cfg.ID); known && at.Address != n.address {
		return status.Listed
	}
	return nil
}

// suspension says why this node's leader grants nothing, or returns "".
func (n *Node) suspension() string {
	switch {
	case n.pilot == nil:
		return ""
	case n.suspended():
		return cmp.Or(n.pilot.Status().Suspended, "the cluster is suspended") + countdown(n.graceLeft())
	}
	if why := n.pilot.LeaderSuspended(); why != "" {
		return why + countdown(n.graceLeft())
	}
	return ""
}

func (n *Node) fleetWaitReason() string {
	status := n.pilot.Status()
	if status.Waiting == "" && n.isSpare() && n.cfg.StandbysMax == 0 {
		status.Waiting = "waiting for the leader to add this node"
	}
	return cmp.Or(n.suspension(), status.Waiting)
}

// addFleet adds what the autopilot knows to a status.
func (n *Node) addFleet(s *admin.Status) {
	known := n.pilot.Status()
	s.Fleet = &admin.FleetStatus{Spare: n.isSpare(), Unconfirmed: n.dir.unconfirmed(), Problems: known.Problems}
	if s.Leader == "" && (known.Leader == "" || !s.Fleet.Spare) {
		s.Fleet.Listed = slices.Clone(known.Listed)
		s.Fleet.LastTerm, s.Fleet.LastIndex = api.Term(pilotedNode{n}.lastTerm()), api.Index(n.lastIndex())
		if kept := n.identity.Record().Previous.Kept(); s.Fleet.Spare {
			s.Fleet.LastTerm, s.Fleet.LastIndex = api.Term(kept.LastTerm), kept.LastIndex
		}
	}
	s.Predecessors = slices.Clone(s.Predecessors)
	for _, id := range known.Predecessors {
		if text := id.String(); text != s.ClusterID && !slices.Contains(s.Predecessors, text) {
			s.Predecessors = append(s.Predecessors, text)
		}
	}
	if s.Fleet.Spare && known.Cluster.Known() { // it might never have had a roster
		s.ClusterID = known.Cluster.String()
	}
	if known.Roster == nil {
		return
	}
	s.Fleet.Spares = known.Roster.Spares
	if s.Fleet.Spare {
		s.Level = known.Roster.Level
	}
	for _, m := range known.Roster.Members {
		if s.Fleet.Spare {
			alive := m.Alive && known.Leader != "" // otherwise the roster is stale
			s.Nodes = append(s.Nodes, admin.NodeStatus{ID: m.ID, Address: m.Address, Voter: m.Voter, Alive: alive})
		}
		if s.Fleet.Spare && m.Leader && known.Leader != "" {
			s.Leader = m.ID
		}
		if i := slices.IndexFunc(s.Nodes, func(other admin.NodeStatus) bool { return other.ID == m.ID }); i >= 0 {
			s.Nodes[i].Zone, s.Nodes[i].Leaving = m.Zone, m.Leaving != 0
		}
	}
	if s.Leader != "" {
		s.Fleet.Tolerates = known.Roster.Tolerates()
	}
}
