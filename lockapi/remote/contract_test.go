package remote_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/backendtest"
	"github.com/lockd-io/lockd/test/kit"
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
	var servers []*server.Server
	for i, address := range addresses {
		s, err := server.Open(server.Config{Node: cluster.Config{
			ID: fmt.Sprint("n", i), DataDir: t.TempDir(), Listen: address,
			Join: addresses, BootstrapExpect: len(addresses),
			HeartbeatTimeout: 4 * time.Second, // so that a busy host causes no election
		}})
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, s.Abort()) })
		servers = append(servers, s)
	}
	for _, s := range servers {
		require.NoError(t, s.Node().WaitHealthy(t.Context()))
	}
	backendtest.Run(t, func(t *testing.T) backend.Backend {
		b, err := remote.Open(addresses, options)
		require.NoError(t, err)
		t.Cleanup(func() { b.Close() })
		return b
	})
}
