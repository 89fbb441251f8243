//go:build long && unix

package placement

import (
	"context"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

func TestMain(m *testing.M) { servers.MainOrReplica(m, greedyApplication) }

func openNode(id, dir, address string, all []string) (*cluster.Node, error) {
	return cluster.Open(cluster.Config{
		ID: id, DataDir: dir, Listen: address, Join: all, BootstrapExpect: len(all), BootstrapWait: time.Millisecond,
	})
}

// greedyApplication embeds a node, and starts fifty busy goroutines on SIGUSR1. Its arguments are
// its directory and all addresses, its own first.
func greedyApplication(args []string) error {
	runtime.GOMAXPROCS(4) // with fewer, it can miss heartbeats, and Raft replaces it anyway
	begin := make(chan os.Signal, 1)
	signal.Notify(begin, syscall.SIGUSR1)
	node, err := openNode("greedy", args[0], args[1], args[1:])
	if err != nil {
		return err
	}
	<-begin
	var work atomic.Int64
	for range 50 {
		go func() {
			for {
				work.Add(1)
			}
		}()
	}
	<-node.Done()
	return node.Err()
}

// An application starves the leader that it embeds. Another voter takes over.
func TestStarvedLeaderIsReplaced(t *testing.T) {
	ctx, addresses := t.Context(), porttest.Addresses(t, 3)
	withoutNodes := servers.Lockd{Cluster: new(servers.Cluster)}
	greedy := withoutNodes.Replica(t, append([]string{t.TempDir()}, addresses...)...)
	ids := []string{"n1", "n2"}
	var node *cluster.Node
	for i, id := range ids {
		opened, err := openNode(id, t.TempDir(), addresses[i+1], addresses)
		require.NoError(t, err)
		defer opened.Abort()
		node = opened
	}
	kit.WaitFor(t, "the application leads", func() bool {
		transfer := admin.MemberChange{Action: admin.TransferLeadership, ID: "greedy"}
		return node.Admin().ChangeMembers(ctx, transfer, func(string) {}) == nil && len(node.Admin().Metrics().Peers) == 2
	})
	client, err := lockapi.New(node.Backend(), lockapi.Options{TTL: time.Minute})
	require.NoError(t, err)
	defer client.Close(context.Background())

	began, longest := time.Now(), time.Duration(0)
	require.NoError(t, greedy.Cmd.Process.Signal(syscall.SIGUSR1))
	kit.WaitFor(t, "another voter leads", func() bool {
		start := time.Now()
		grant, err := client.Mutex("lock").Acquire(ctx)
		require.NoError(t, err)
		require.NoError(t, grant.Release(ctx))
		longest = max(longest, time.Since(start))
		leader, _ := node.Leader()
		return slices.Contains(ids, leader)
	})
	t.Logf("replaced after %v; the longest cycle took %v", time.Since(began), longest)
}
