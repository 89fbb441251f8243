package cluster

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/lockd-io/lockd/cluster/internal/membership/autopilot"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// A fleetReporter describes the node as the autopilot sees it.
type fleetReporter struct {
	node     *Node
	pilot    *autopilot.Pilot
	wasReady *atomic.Bool // see wiring.Extras.WasReady
}

func (r fleetReporter) ready() error {
	n := r.node
	switch {
	case n.stopping.Load():
		return n.Health()
	case r.wasReady.Load():
		return nil
	case n.Err() != nil:
		return n.Err()
	}
	if why := r.pilot.Status().Unready; why != "" {
		return errors.New("cluster: " + why)
	}
	r.wasReady.Store(true)
	return nil
}

func (r fleetReporter) leaderChanges() <-chan struct{} {
	if r.node.spares.selfIsSpare() {
		return r.pilot.Status().Changed
	}
	return r.node.leadership.Current().Changed
}

// checkDataDir finds no problem: without its directory, the node would join as a new one.
func (fleetReporter) checkDataDir() error { return nil }

func (r fleetReporter) waitReason() string {
	n, status := r.node, r.pilot.Status()
	if status.Waiting == "" && n.spares.selfIsSpare() && n.cfg.StandbysMax == 0 {
		status.Waiting = "waiting for the leader to add this node"
	}
	return cmp.Or(n.describeSuspension(), status.Waiting)
}

func (fleetReporter) addMetrics(*admin.Metrics) {}

// addStatus adds what the autopilot knows. A node that is not a member still knows its cluster from
// the leader's roster. It reports that as its status, so that its clients find the members.
func (r fleetReporter) addStatus(s *admin.Status) {
	n, known := r.node, r.pilot.Status()
	s.Fleet = &admin.FleetStatus{Spare: n.spares.selfIsSpare(), Unconfirmed: n.dir.unconfirmed(), Problems: known.Problems}
	if s.Leader == "" && (known.Leader == "" || !s.Fleet.Spare) {
		s.Fleet.Listed = slices.Clone(known.Listed)
		s.Fleet.LastTerm, s.Fleet.LastIndex = api.Term(pilotedNode{n}.lastTerm()), api.Index(n.lastIndex())
		if kept := n.identity.Record().Previous.Kept(); s.Fleet.Spare {
			s.Fleet.LastTerm, s.Fleet.LastIndex = api.Term(kept.LastTerm), kept.LastIndex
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
