package etcd

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/transport/serving/usage"
)

func TestLargeRequestsAreCharged(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	client, table := dial(t, node), node.server.service.Usage
	large := strings.Repeat("v", usage.SmallRequest)
	put(t, client, "k", large)
	if left := table.Total(usage.RequestBytes); left != 0 {
		t.Errorf("%d bytes are counted after the response", left)
	}
	table.Of("others").Add(usage.RequestBytes, usage.RequestBytesMax)
	if _, err := client.Put(contextOf(t), "k", large); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("beyond the quota: %v", err)
	}
	put(t, client, "k", "small")
}
