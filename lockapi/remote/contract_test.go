package remote_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/backendtest"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/test/kit/memnet"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// TestContract runs the tests of the Backend contract against a real cluster of three nodes.
func TestContract(t *testing.T) { checkContract(t, remote.Options{}) }

// Most connections are then to a follower.
func TestContractWithSpread(t *testing.T) {
	kit.Large(t)
	checkContract(t, remote.Options{Spread: true})
}

func checkContract(t *testing.T, options remote.Options) {
	t.Parallel()
	addresses := porttest.Addresses(t, 3)
	startCluster(t, addresses, func(c *cluster.Config) {
		c.HeartbeatTimeout = 4 * time.Second // so that a busy host causes no election
	})
	open := func(t *testing.T) backend.Backend { return openBackend(t, addresses, options) }
	backendtest.RunWith(t, open, backendtest.Options{
		Storybook: func(t *testing.T, replay func(*testing.T, backend.Backend)) {
			bubble.Test(t, func(t *testing.T) { replay(t, openInBubble(t, options)) })
		},
	})
}

// openInBubble returns the backend of a new cluster on a simulated network.
func openInBubble(t *testing.T, options remote.Options) backend.Backend {
	network := memnet.New(time.Millisecond)
	addresses := []string{"127.0.0.1:7600", "127.0.0.2:7600", "127.0.0.3:7600"} // loopback needs no TLS
	startCluster(t, addresses, func(c *cluster.Config) {
		ip, _, _ := strings.Cut(c.Listen, ":")
		c.Wiring = wiring.Extras{Network: network.Host(ip), Clock: bubble.Clock}
	})
	options.Dial = network.Host("127.0.0.9").Dial
	return openBackend(t, addresses, options)
}

// startCluster returns once a node is healthy at each address.
func startCluster(t *testing.T, addresses []string, configure func(*cluster.Config)) {
	var servers []*server.Server
	for i, address := range addresses {
		c := cluster.Config{
			ID: fmt.Sprint("n", i), DataDir: t.TempDir(), Listen: address,
			Join: addresses, BootstrapExpect: len(addresses), BootstrapWait: time.Millisecond,
		}
		configure(&c)
		s, err := server.Open(server.Config{Node: c})
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, s.Abort()) })
		servers = append(servers, s)
	}
	for _, s := range servers {
		require.NoError(t, s.Node().WaitHealthy(t.Context()))
	}
}

func openBackend(t *testing.T, addresses []string, options remote.Options) backend.Backend {
	b, err := remote.Open(addresses, options)
	require.NoError(t, err)
	t.Cleanup(func() { b.Close() })
	return b
}
