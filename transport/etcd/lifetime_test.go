package etcd

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// A connection that stays open is refunded each quota when a call ends. Otherwise it would
// eventually be rejected.
func TestOpenConnectionIsRefunded(t *testing.T) {
	t.Parallel()
	n := startNodes(t, 1)[0]
	c := dial(t, n)
	lease, err := c.Grant(contextOf(t), 600)
	require.NoError(t, err)
	for range 3 {
		ctx, cancel := context.WithCancel(contextOf(t))
		revision := put(t, c, "k", strings.Repeat("v", 2*usage.SmallRequest))
		changes(t, c.Watch(ctx, "k", clientv3.WithRev(revision)), 1)
		_, err := c.KeepAliveOnce(ctx, lease.ID)
		require.NoError(t, err)
		_, err = c.Get(ctx, "k")
		require.NoError(t, err)
		cancel()
		for _, r := range []usage.Resource{usage.Requests, usage.Watches, usage.RequestBytes, usage.UnreadBytes} {
			kit.WaitFor(t, fmt.Sprint("a refund of resource ", r), func() bool {
				return n.server.service.Usage.Total(r) == 0
			})
		}
	}
}
