//go:build root

package system

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// Five members with TLS all move, and each is told only the new address of one other.
func TestChainOfSeedsAfterMove(t *testing.T) {
	t.Parallel()
	key := filepath.Join(t.TempDir(), "key")
	writeFile(t, key, string(porttest.ClusterKey())+string(porttest.ClusterKey()))
	c := &cluster{t: t}
	for _, n := range servers.NewCluster(t, 5, "--fleet-key-file", key) {
		c.nodes = append(c.nodes, &node{Node: n, t: t})
	}
	c.showLogsOnFailure()
	c.bootAll()
	c.awaitAddresses("--fleet-key-file", key)

	c.all().Kill()
	addresses := porttest.Addresses(t, len(c.nodes))
	for i, n := range c.nodes {
		silent, err := net.Listen("tcp", n.Address) // like a host that is gone, it never responds
		require.NoError(t, err)
		defer silent.Close()
		n.moveTo(addresses[i], addresses[min(i+1, len(addresses)-1)])
		n.SetFlag("--moved", n.Address)
	}
	began := time.Now()
	c.bootAll()
	c.awaitAddresses("--fleet-key-file", key)
	t.Logf("recovered in %v", time.Since(began).Round(10*time.Millisecond))
}

// All nodes join through n1, which loses its disk. With two new nodes, it could form a cluster.
func TestWipedSeedAndNewNodesWait(t *testing.T) {
	t.Parallel()
	c := prepareCluster(t)
	seed := c.nodes[0]
	c.start()
	for _, n := range c.nodes {
		n.Kill()
		n.SetFlag("--join", seed.Address)
	}
	c.start()
	await := func(command, want string) {
		poll(t, want, func() bool {
			p := startIn(t, nil, command, "--endpoints", c.nodes[1].Address)
			p.wait(t)
			return strings.Contains(p.Stdout.String(), want)
		})
	}
	await("doctor", "join has no entry")

	seed.Kill()
	require.NoError(t, os.RemoveAll(seed.DataDir()))
	seed.boot()
	await("members", "lockd members replace n1 n1 "+seed.Address)
	for _, id := range []string{"n4", "n5"} {
		n := c.prepare(id)
		n.SetFlag("--join", seed.Address)
		n.SetFlag("--bootstrap-expect", "3")
		n.boot()
		await("members", fmt.Sprintf("lockd members add %s %s", id, n.Address))
	}
	c.members("replace", "n1", "n1", seed.Address)
	c.awaitAddresses()
}
