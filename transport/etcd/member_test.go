package etcd

import (
	"context"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Patroni uses only the addresses in this list, verbatim.
func TestMemberList(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	for scheme, ctx := range map[string]context.Context{
		"http://":  node.server.service.Guard.Caller("etcd", nil, nil).Context(t.Context()),
		"https://": node.server.service.Guard.Anonymous("etcd").Context(t.Context()),
	} {
		r, err := node.server.MemberList(ctx, &pb.MemberListRequest{})
		if err != nil || len(r.Members) != 1 || r.Members[0].ClientURLs[0] != scheme+node.address {
			t.Errorf("%v, %v", r, err)
		}
	}
}
