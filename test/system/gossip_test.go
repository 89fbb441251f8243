//go:build root

package system

import (
	"net"
	"path/filepath"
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
