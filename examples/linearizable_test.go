package examples_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// Three embedded nodes stay linearizable while one of them crashes.
func TestLinearizable(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	nodes := openNodes(t) // three of your own, from server.Open
	load := workload.Load{
		Clients: 8, Time: 10 * time.Second, TTL: time.Second,
		Wait: 200 * time.Millisecond, Timeout: 2 * time.Second,
		Names: workload.Names("mixed", "test/"), RenameEvery: time.Second,
	}
	for _, node := range nodes {
		load.Backends = append(load.Backends, node.Node().Backend())
	}
	crash := time.AfterFunc(2*time.Second, func() { _ = nodes[0].Abort() })
	defer crash.Stop()

	result := jepsen.RunLoad(t.Context(), &load, jepsen.LoadOptions{})
	if err := result.Save(t.ArtifactDir()); err != nil {
		t.Error(err)
	}
	if result.Verdict != jepsen.Pass {
		t.Fatal(result)
	}
}

// openNodes returns a healthy cluster, which ends with the test.
func openNodes(t *testing.T) (nodes []*server.Server) {
	t.Helper()
	addresses := porttest.Addresses(t, 3)
	for i, address := range addresses {
		node, err := server.Open(server.Config{Node: cluster.Config{
			ID: fmt.Sprint("n", i+1), DataDir: t.TempDir(), Listen: address, Join: addresses, BootstrapExpect: 3,
			BootstrapWait: time.Millisecond,
		}})
		require.NoError(t, err)
		t.Cleanup(func() { _ = node.Abort() })
		nodes = append(nodes, node)
	}
	for _, node := range nodes {
		require.NoError(t, node.Node().WaitHealthy(t.Context()))
	}
	return nodes
}
