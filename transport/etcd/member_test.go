package etcd

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Patroni uses only the addresses in this list, verbatim.
func TestMemberList(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	for scheme, ctx := range map[string]context.Context{
		"http://":  node.server.service.Authorizer.Caller("etcd", nil, nil).Context(t.Context()),
		"https://": node.server.service.Authorizer.Anonymous("etcd").Context(t.Context()),
	} {
		r, err := node.server.MemberList(ctx, &pb.MemberListRequest{})
		if err != nil || len(r.Members) != 1 || r.Members[0].ClientURLs[0] != scheme+node.address {
			t.Errorf("got %v, %v; want only the node's own URL", r, err)
		}
	}
}

func TestMembersAndStatusOfALearner(t *testing.T) {
	withFakeNode(t, func(t *testing.T, n *fakeNode, s *server) {
		ctx := s.service.Authorizer.Caller("etcd", nil, nil).Context(t.Context())
		h := &pb.ResponseHeader{ClusterId: numericID("cluster"), MemberId: numericID("a"), RaftTerm: 3}
		a, b := []string{"http://a:1"}, []string{"http://b:2"}
		list, err := s.MemberList(ctx, &pb.MemberListRequest{})
		require.NoError(t, err)
		wantMessage(t, list, &pb.MemberListResponse{Header: h, Members: []*pb.Member{
			{ID: numericID("a"), Name: "a", PeerURLs: a, ClientURLs: a, IsLearner: true},
			{ID: numericID("b"), Name: "b", PeerURLs: b, ClientURLs: b},
		}})
		require.NotEqual(t, numericID("b"), numericID("a"), "the members have the same ID")

		h.Revision = 1
		want := &pb.StatusResponse{
			Header: h, Version: apiVersion, RaftIndex: 9, RaftAppliedIndex: 9, RaftTerm: 3,
			Leader: numericID("b"), IsLearner: true, StorageVersion: apiVersion, DowngradeInfo: &pb.DowngradeInfo{},
			DbSize: 4096, DbSizeInUse: 4096, DbSizeQuota: 64 << 20,
		}
		got, err := s.Status(ctx, nil)
		require.NoError(t, err)
		wantMessage(t, got, want)

		n.elect("")
		want.Leader, want.Errors = 0, []string{"etcdserver: no leader"}
		got, err = s.Status(ctx, nil)
		require.NoError(t, err)
		wantMessage(t, got, want)
	})
}

func TestStatusHasTheSizeOfTheKeys(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	c, ctx := dial(t, node), contextOf(t)
	_, err := c.Put(ctx, "key", strings.Repeat("v", 10_000))
	require.NoError(t, err)
	got, err := c.Status(ctx, node.address)
	require.NoError(t, err)
	if got.DbSize != 10_003 || got.DbSizeInUse != got.DbSize {
		t.Errorf("size %d, in use %d", got.DbSize, got.DbSizeInUse)
	}
}
