package etcd

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/leaktest"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/rpc"
	"github.com/lockd-io/lockd/transport/serving"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/service"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// testTimeout bounds every wait in a test, with a large margin.
const testTimeout = kit.WaitTimeout

// A testNode is a node with etcd's API on its port.
type testNode struct {
	*cluster.Node
	server  *server
	address string
	stop    func() error
}

// startNodes starts a cluster that stops when the test ends.
func startNodes(t testing.TB, n int) []*testNode {
	t.Helper()
	ports, join := make([]*transport.Port, n), make([]string, n)
	for i := range n {
		port, err := transport.Listen("127.0.0.1:0", transport.Options{})
		require.NoError(t, err)
		ports[i], join[i] = port, port.Addr().String()
	}
	nodes, key := make([]*testNode, n), porttest.ClusterKey()
	for i := range n {
		node := startNode(t, ports[i], cluster.Config{
			ID: fmt.Sprintf("n%d", i+1), DataDir: t.TempDir(), Join: join, BootstrapExpect: n, BootstrapWait: time.Millisecond,
			Wiring:     wiring.Extras{Port: ports[i]},
			ClusterKey: key,
		})
		t.Cleanup(func() {
			assert.NoError(t, node.stop())
		})
		nodes[i] = node
	}
	for _, node := range nodes {
		require.NoError(t, node.WaitHealthy(contextOf(t)))
	}
	return nodes
}

// startConsecutive starts a node whose revisions are consecutive, and change only by writes. They
// are ahead of the token floor, which would otherwise move them each second.
func startConsecutive(t testing.TB) *testNode {
	t.Helper()
	node := startNodes(t, 1)[0]
	tomorrow := fsm.FloorAt(api.WallTime(time.Now().Add(24 * time.Hour).UnixNano()))
	ahead := admin.Restore{NoBackup: true, ClientsStopped: true, MinToken: tomorrow}
	_, err := node.Admin().RestoreSnapshot(contextOf(t), nil, ahead)
	require.NoError(t, err)
	return node
}

// A noExpiry node never expires requests. A node that was paused rejects requests for a while
// afterwards, since clients might have retried them. etcd's client does not retry writes, so tests
// would fail on a busy host. TestRequestsExpire covers that rule.
type noExpiry struct{ serving.Node }

func (noExpiry) Expiry() api.Instant { return 0 }

func startNode(t testing.TB, port *transport.Port, c cluster.Config) *testNode {
	t.Helper()
	node, err := cluster.Open(c)
	require.NoError(t, err)
	b := noExpiry{node.Serving()}
	svc, err := service.New(b, service.Options{Node: servingtest.FuncsOf(b), Usage: port.Usage()})
	require.NoError(t, err)
	s := newServer(svc, node.Serving(), nil)
	grpc := rpc.New(&host.Host{Service: svc}, rpc.Options{Register: s.Register})
	listener := port.Listener(transport.GRPC) // from here on the port serves gRPC
	served := make(chan error, 1)
	go func() { served <- grpc.Serve(listener) }()
	stopped := false
	return &testNode{Node: node, server: s, address: port.Addr().String(), stop: func() error {
		if stopped {
			return nil
		}
		stopped = true
		now, cancel := context.WithCancel(context.Background())
		cancel()
		_ = svc.Close(now) // its session ends with the cluster
		grpc.Close()
		return errors.Join(<-served, node.Abort(), port.Close())
	}}
}

func contextOf(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	t.Cleanup(cancel)
	return ctx
}

// dial returns an etcd client.
func dial(t testing.TB, nodes ...*testNode) *clientv3.Client {
	t.Helper()
	c := clientv3.Config{Logger: zap.NewNop()}
	for _, n := range nodes {
		c.Endpoints = append(c.Endpoints, n.address)
	}
	client, err := clientv3.New(c)
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// session returns a session from etcd's lock library that closes when the test ends.
func session(t testing.TB, c *clientv3.Client, ttl int) *concurrency.Session {
	t.Helper()
	s, err := concurrency.NewSession(c, concurrency.WithTTL(ttl))
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}
