package wire

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// StatusResponse converts s to a message.
func StatusResponse(s admin.Status) *lockdv1.StatusResponse {
	m := &lockdv1.StatusResponse{
		ClusterId: s.ClusterID, Node: s.Node, Leader: s.Leader, Term: uint64(s.Term),
		AppliedIndex: uint64(s.AppliedIndex), Level: uint32(s.Level), Waiting: s.Waiting,
		Predecessors: s.Predecessors, AwaitsBackup: s.AwaitsBackup, GraceNanos: s.GraceMS * int64(time.Millisecond),
		Condition: &lockdv1.Condition{
			Build: s.Condition.Build, Latest: uint32(s.Condition.Latest), ClockNanos: int64(s.Condition.Clock),
			Disk: s.Condition.Disk, Certificate: s.Condition.Certificate,
			Descriptors: uint32(s.Condition.Descriptors), DescriptorsWanted: uint32(s.Condition.DescriptorsWanted),
			Policy: s.Condition.Policy, Size: s.Condition.Size, Snapshot: s.Condition.Snapshot,
			WriteNanos: int64(s.Condition.WriteTime), Files: s.Condition.Files, Floor: s.Condition.Floor,
			HeartbeatTimeoutNanos: int64(s.Condition.HeartbeatTimeout),
		},
	}
	for _, n := range s.Nodes {
		m.Members = append(m.Members, &lockdv1.Member{
			Id: n.ID, Address: n.Address, Voter: n.Voter, Alive: n.Alive, Zone: n.Zone, Leaving: n.Leaving,
		})
	}
	for _, n := range s.Discovered {
		m.Discovered = append(m.Discovered, &lockdv1.Member{Id: n.ID, Address: n.Address})
	}
	if f := s.Fleet; f != nil {
		m.Fleet = &lockdv1.Fleet{
			Spare: f.Spare, Spares: uint32(f.Spares), Tolerates: uint32(f.Tolerates), Problems: f.Problems,
			Unconfirmed: f.Unconfirmed, Listed: f.Listed, LastTerm: uint64(f.LastTerm), LastIndex: uint64(f.LastIndex),
		}
	}
	return m
}

// StatusOf converts a message to a status.
func StatusOf(m *lockdv1.StatusResponse) admin.Status {
	s := admin.Status{
		ClusterID: m.GetClusterId(), Node: m.GetNode(), Leader: m.GetLeader(), Term: api.Term(m.GetTerm()),
		AppliedIndex: api.Index(m.GetAppliedIndex()), Level: api.Level(m.GetLevel()), Waiting: m.GetWaiting(),
		Predecessors: m.GetPredecessors(), AwaitsBackup: m.GetAwaitsBackup(),
		GraceMS: time.Duration(m.GetGraceNanos()).Milliseconds(),
	}
	c := m.GetCondition()
	s.Condition = admin.Condition{
		Build: c.GetBuild(), Latest: api.Level(c.GetLatest()), Clock: time.Duration(c.GetClockNanos()), Disk: c.GetDisk(),
		Certificate: c.GetCertificate(),
		Descriptors: int(c.GetDescriptors()), DescriptorsWanted: int(c.GetDescriptorsWanted()), Policy: c.GetPolicy(),
		HeartbeatTimeout: time.Duration(c.GetHeartbeatTimeoutNanos()),
		Size:             c.GetSize(), Snapshot: c.GetSnapshot(),
		WriteTime: time.Duration(c.GetWriteNanos()), Files: c.GetFiles(), Floor: c.GetFloor(),
	}
	for _, n := range m.GetMembers() {
		s.Nodes = append(s.Nodes, admin.NodeStatus{
			ID: n.GetId(), Address: n.GetAddress(), Voter: n.GetVoter(), Alive: n.GetAlive(),
			Zone: n.GetZone(), Leaving: n.GetLeaving(),
		})
	}
	for _, n := range m.GetDiscovered() {
		s.Discovered = append(s.Discovered, admin.DiscoveredNode{ID: n.GetId(), Address: n.GetAddress()})
	}
	if f := m.GetFleet(); f != nil {
		s.Fleet = &admin.FleetStatus{
			Spare: f.GetSpare(), Spares: int(f.GetSpares()), Tolerates: int(f.GetTolerates()), Problems: f.GetProblems(),
			Unconfirmed: f.GetUnconfirmed(), Listed: f.GetListed(),
			LastTerm: api.Term(f.GetLastTerm()), LastIndex: api.Index(f.GetLastIndex()),
		}
	}
	return s
}
