package etcd

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// apiVersion is the etcd version that a node reports. Clients choose features by it: paths under
// /v3/ from 3.4, and possibly RangeStream, which is not supported, from 3.7. The official 3.7
// client can be configured to reject servers older than 3.6.
const apiVersion = "3.6.0"

// databaseSizeMin is one page of an etcd database, which takes space even without keys.
const databaseSizeMin = 4 << 10

// MemberList implements pb.ClusterServer. Clients use it to discover the nodes' addresses.
func (s *server) MemberList(ctx context.Context, r *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	if r.Linearizable {
		if _, err := s.view(ctx, false); err != nil {
			return nil, err
		}
	}
	now, err := s.status(ctx)
	if err != nil {
		return nil, err
	}
	a := &pb.MemberListResponse{Header: s.header(0)} // as in etcd, members have no revision
	scheme := "http://"
	if s.service.Authorizer.CallerOf(ctx).Secure() { // assume that all nodes are configured like this one
		scheme = "https://"
	}
	for _, n := range now.Nodes {
		urls := []string{scheme + n.Address} // peers and clients share a port
		a.Members = append(a.Members, &pb.Member{
			ID: numericID(n.ID), Name: n.ID, PeerURLs: urls, ClientURLs: urls, IsLearner: !n.Voter,
		})
	}
	return a, nil
}

// Status implements pb.MaintenanceServer. Its database is the keyspace, so that an alert on the
// ratio of size to quota keeps its meaning.
func (s *server) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	now, err := s.status(ctx)
	if err != nil {
		return nil, err
	}
	a := &pb.StatusResponse{
		Header: s.header(s.node.KeyspaceRevision()), Version: apiVersion, StorageVersion: apiVersion,
		DbSize: databaseSizeMin, DbSizeQuota: keyspace.SizeMax, DowngradeInfo: &pb.DowngradeInfo{},
		RaftIndex: uint64(now.AppliedIndex), RaftAppliedIndex: uint64(now.AppliedIndex), RaftTerm: uint64(now.Term),
	}
	if now.Leader == "" {
		a.Errors = []string{"etcdserver: no leader"}
	} else {
		a.Leader = numericID(now.Leader)
	}
	if view, err := s.node.ReadKeyspace(ctx, true); err != nil {
		a.Errors = append(a.Errors, err.Error())
	} else {
		a.DbSize = max(a.DbSize, int64(view.Size))
	}
	a.DbSizeInUse = a.DbSize // there is nothing to defragment
	for _, n := range now.Nodes {
		a.IsLearner = a.IsLearner || n.ID == now.Node && !n.Voter
	}
	return a, nil
}

// Alarm implements pb.MaintenanceServer. There are no alarms.
func (s *server) Alarm(_ context.Context, r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	if r.Action == pb.AlarmRequest_ACTIVATE {
		return nil, errAlarm
	}
	return &pb.AlarmResponse{Header: s.header(s.node.KeyspaceRevision())}, nil
}

func (s *server) status(ctx context.Context) (admin.Status, error) {
	now, err := s.service.Status(ctx)
	if err != nil {
		return now, errorOf(err)
	}
	return now, nil
}
