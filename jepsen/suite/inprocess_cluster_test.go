//go:build linux

package suite

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	embedded "github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/test/kit/memnet"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// The history of three real servers and their remote clients is linearizable, while the leader is
// partitioned, the leader crashes, and all nodes crash. Only the network and time are simulated.
func TestClusterIsLinearizableUnderFaults(t *testing.T) {
	bubble.Test(t, func(t *testing.T) { testClusterUnderFaults(t, false) })
}

// The same holds if the clients detach and resume their locks.
func TestDetachIsLinearizableUnderFaults(t *testing.T) {
	kit.Large(t)
	bubble.Test(t, func(t *testing.T) { testClusterUnderFaults(t, true) })
}

func testClusterUnderFaults(t *testing.T, detach bool) {
	const (
		faultLasts = 3 * time.Second // longer than an election, and than most sessions
		calmLasts  = 3 * time.Second
	)
	c := newVirtualCluster(t)
	c.repair()
	load := &workload.Load{
		Seed: rand.Uint64(), Clients: 8, Time: math.MaxInt64, Names: workload.Names("mixed", ""),
		Backends: c.backends(), Pinned: len(c.nodes), Detach: detach,
		TTL: 2 * time.Second, Wait: 100 * time.Millisecond, Timeout: 2 * time.Second, RenameEvery: time.Second,
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	results := make(chan *jepsen.Result, 1)
	go func() { results <- jepsen.RunLoad(ctx, load, jepsen.LoadOptions{}) }()

	time.Sleep(calmLasts)
	for range kit.Size(3, 1) {
		for _, fault := range []func(){c.partitionLeader, c.crashLeader, c.crashAll} {
			fault()
			time.Sleep(faultLasts)
			c.repair()
			time.Sleep(calmLasts)
		}
	}
	stop()

	result := <-results
	t.Logf("seed %d: %v", load.Seed, result.Outcomes)
	require.Equal(t, jepsen.Pass, result.Verdict, result.Findings)
	for _, outcome := range []string{"acquire ok", "acquire busy", "release ok", "inspect ok"} {
		assert.GreaterOrEqual(t, result.Outcomes[outcome], 20, outcome)
	}
	if detach { // the witness omits each lock that has a detach without a response
		assert.Positive(t, result.Outcomes["detach ok"])
		return
	}
	assert.GreaterOrEqual(t, result.Witnessed, result.Operations/2, "operations with a position")
}

// A virtualCluster is three servers in a bubble.
type virtualCluster struct {
	t         *testing.T
	network   *memnet.Network
	nodes     []*virtualNode
	addresses []string
	key       []byte
}

type virtualNode struct {
	*server.Server   // nil while it is down
	id, address, dir string
	host             memnet.Host
}

// newVirtualCluster returns a cluster whose nodes are down.
func newVirtualCluster(t *testing.T) *virtualCluster {
	c := &virtualCluster{t: t, network: memnet.New(5 * time.Millisecond), key: porttest.ClusterKey()}
	for i := 1; i <= 3; i++ {
		host := c.network.Host(fmt.Sprint("192.0.2.", i))
		n := &virtualNode{id: fmt.Sprint("n", i), address: host.Address(), dir: t.TempDir(), host: host}
		c.nodes = append(c.nodes, n)
		c.addresses = append(c.addresses, n.address)
	}
	t.Cleanup(c.crashAll)
	return c
}

// repair ends all faults, and waits until every node is healthy.
func (c *virtualCluster) repair() {
	c.network.Heal()
	for _, n := range c.nodes {
		if n.Server == nil {
			c.start(n)
		}
	}
	kit.WaitFor(c.t, "all nodes are healthy", func() bool {
		return !slices.ContainsFunc(c.nodes, func(n *virtualNode) bool { return n.Health() != nil })
	})
}

func (c *virtualCluster) start(n *virtualNode) {
	var err error
	n.Server, err = server.Open(server.Config{Insecure: true, Node: embedded.Config{
		ID: n.id, DataDir: n.dir, Listen: n.address, Join: c.addresses, BootstrapExpect: len(c.nodes),
		BootstrapWait: time.Millisecond,
		ClusterKey:    c.key, Logger: slog.New(slog.DiscardHandler),
		SnapshotBytes: 16 << 10, TrailingLogs: 32, // a node needs a snapshot after a fault
		Wiring: wiring.Extras{Network: n.host, Clock: bubble.Clock},
	}})
	require.NoError(c.t, err)
}

// backends returns a connection to each node. No partition affects them.
func (c *virtualCluster) backends() (all []backend.Backend) {
	options := remote.Options{Spread: true, EndpointsOnly: true, Dial: c.network.Host("198.51.100.1").Dial}
	for _, address := range c.addresses {
		b, err := remote.Open([]string{address}, options)
		require.NoError(c.t, err)
		c.t.Cleanup(func() { assert.NoError(c.t, b.Close()) })
		all = append(all, b)
	}
	return all
}

func (c *virtualCluster) leader() *virtualNode {
	var i int
	kit.WaitFor(c.t, "a leader", func() bool {
		i = slices.IndexFunc(c.nodes, func(n *virtualNode) bool {
			id, _ := n.Node().Leader()
			return id == n.id
		})
		return i >= 0
	})
	return c.nodes[i]
}

func (c *virtualCluster) partitionLeader() {
	leader := c.leader()
	for _, n := range c.nodes {
		if n != leader {
			c.network.Cut(leader.host, n.host)
			c.network.Cut(n.host, leader.host)
		}
	}
}

func (c *virtualCluster) crashLeader() { c.crash(c.leader()) }

func (c *virtualCluster) crashAll() {
	for _, n := range c.nodes {
		c.crash(n)
	}
}

func (c *virtualCluster) crash(n *virtualNode) {
	if n.Server != nil {
		assert.NoError(c.t, n.Err(), "%s has failed", n.id)
		assert.NoError(c.t, n.Abort())
		n.Server = nil
	}
}
