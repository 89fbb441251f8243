package etcd

import (
	"context"
	"hash/fnv"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"

	"github.com/lockd-io/lockd/fsm/keyspace"
)

// leaderlessMax is how long a stream that requires a leader survives without one: three elections.
const leaderlessMax = 3 * time.Second

// A leaderMonitor ends a stream when there is no leader, if the client asked for that. This node
// might be partitioned, and the client can then try another one.
type leaderMonitor struct {
	server  *server
	changes <-chan struct{} // leader changes; nil if the client does not require a leader
	late    <-chan time.Time
}

// needsLeader reports whether the client wants to fail fast when there is no leader.
func needsLeader(ctx context.Context) bool {
	return slices.Contains(metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey),
		rpctypes.MetadataHasLeader)
}

// monitorLeader returns the monitor for a new stream, or an error if the client requires a leader
// and there is none.
func (s *server) monitorLeader(ctx context.Context) (*leaderMonitor, error) {
	v := &leaderMonitor{server: s}
	if needsLeader(ctx) {
		v.update()
		if v.late != nil {
			return nil, rpctypes.ErrGRPCNoLeader
		}
	}
	return v, nil
}

// update is called after a leader change. If late fires, the stream must end with ErrGRPCNoLeader.
func (v *leaderMonitor) update() {
	now := v.server.currentOrigin()
	v.changes = now.changes
	switch {
	case now.hasLeader:
		v.late = nil
	case v.late == nil:
		v.late = time.After(leaderlessMax)
	}
}

// An origin holds the response header fields that stay constant under one leader.
type origin struct {
	cluster, member, term uint64
	hasLeader             bool
	changes               <-chan struct{} // closed when the leader changes
}

// header returns a response header.
func (s *server) header(revision keyspace.Revision) *pb.ResponseHeader {
	o := s.currentOrigin()
	return &pb.ResponseHeader{ClusterId: o.cluster, MemberId: o.member, RaftTerm: o.term, Revision: int64(revision)}
}

func (s *server) currentOrigin() *origin {
	if o := s.origin.Load(); o != nil {
		select {
		case <-o.changes:
		default:
			return o
		}
	}
	o := &origin{changes: s.service.LeaderChanges()}
	now, err := s.service.Status(context.Background())
	if err != nil {
		return o
	}
	o.cluster = numericID(now.ClusterID)
	o.member = numericID(now.Node)
	o.term = uint64(now.Term)
	o.hasLeader = now.Leader != ""
	s.origin.Store(o)
	return o
}

// numericID hashes a string ID, since etcd's IDs are numbers.
func numericID(id string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(id))
	return h.Sum64()
}
