//go:build root

package system

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/backends"
	"github.com/lockd-io/lockd/test/kit/etcdclient"
	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/storetest"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

func jepsenCommand(t *testing.T, args ...string) *exec.Cmd {
	return exec.CommandContext(t.Context(), servers.Jepsen(t), args...)
}

// The default workload passes on every healthy backend, and leaves only the counter of its tokens.
// The loads use all CPUs, so no other test runs beside them.
func TestJepsenPassesHealthyBackends(t *testing.T) {
	t.Run("cluster", func(t *testing.T) {
		t.Parallel()
		c := servers.StartLockd(t, 3)
		passJepsen(t, "lockd://"+c.Nodes.Endpoints())
		_, leader := c.Roles(t)
		metrics, err := launcher.Get(t.Context(), "http://"+leader.Address+"/metrics")
		require.NoError(t, err)
		assert.Contains(t, strings.Split(string(metrics), "\n"), "lockd_sessions 0")
	})
	t.Run("local", func(t *testing.T) {
		t.Parallel()
		passJepsen(t, backends.Local(t))
	})
	t.Run("redis", func(t *testing.T) {
		t.Parallel()
		server := redistest.Start(t, false)
		passJepsen(t, server.URL())
		assert.Equal(t, []string{"lockd:token"}, server.Client.Keys(t.Context(), "*").Val())
	})
	t.Run("etcd", func(t *testing.T) {
		t.Parallel()
		endpoints := servers.StartEtcd(t, installed.AnyEtcd("etcd"), 3).Nodes.Endpoints()
		passJepsen(t, "etcd://"+endpoints)
		client, err := clientv3.New(etcdclient.Config(strings.Split(endpoints, ",")))
		require.NoError(t, err)
		defer client.Close()
		keys, err := client.Get(t.Context(), "", clientv3.WithPrefix())
		require.NoError(t, err)
		assert.Empty(t, keys.Kvs)
		leases, err := client.Leases(t.Context())
		require.NoError(t, err)
		assert.Empty(t, leases.Leases)
	})
}

// passJepsen also checks that judge agrees, and that no lock has a value afterwards.
func passJepsen(t *testing.T, url string) {
	dir := t.TempDir()
	out, err := jepsenCommand(t, "test", "--backend", url, "--time", "5s", "--out", dir).CombinedOutput()
	require.NoError(t, err, "%s", out)
	path := filepath.Join(dir, "history.jsonl")
	out, err = jepsenCommand(t, "judge", "--json", path).CombinedOutput()
	require.NoError(t, err, "%s", out)

	file, err := os.Open(path)
	require.NoError(t, err)
	defer file.Close()
	h, err := history.Load(file)
	require.NoError(t, err)
	b := storetest.Open(t, url)
	stored := make(map[string]bool)
	for _, o := range h {
		if o.Kind == history.Store {
			stored[o.Wants[0].Name] = true
		}
	}
	require.Equal(t, b.Capabilities().Values, len(stored) > 0)
	for name := range stored {
		view, err := b.Inspect(t.Context(), backend.Query{Name: name})
		require.NoError(t, err)
		for _, lock := range view.Locks {
			assert.Empty(t, lock.Stored.Value, name)
		}
	}
}

// Clients that dialed the addresses that the servers advertise would not notice a fault in a proxy.
func TestJepsenDialsOnlyItsEndpoints(t *testing.T) {
	t.Parallel() // it mostly waits
	node := servers.StartLockd(t, 1).Nodes.Endpoints()
	etcd := servers.StartEtcd(t, installed.AnyEtcd("etcd"), 1).Nodes.Endpoints()
	runs := make(map[string]*process)
	for name, c := range map[string]struct{ server, flag, workload string }{
		"endpoints": {node, "--endpoints=", "mutex"},
		"engine":    {node, "--endpoints=", "engine"},
		"URL":       {node, "--backend=lockd://", "mutex"},
		"etcd":      {etcd, "--backend=etcd://", "mutex"},
	} {
		var relayed atomic.Int64
		proxy := servers.Proxy(t, func(conn *tcpproxy.Conn) {
			conn.Forward(c.server, func(tcpproxy.Chunk) bool { return relayed.Add(1) < chunksBeforeCut })
		})
		runs[name] = start(t, jepsenCommand(t, "test", c.flag+proxy.Address(), "--workload", c.workload,
			"--clients", "2", "--time", "15s", "--json"))
	}
	for name, p := range runs {
		p.wait(t)
		assert.Contains(t, p.Stdout.String(), `"verdict":"undecided"`, name)
		assert.Contains(t, p.Stdout.String(), "No lock was granted in the last", name)
	}
}

// chunksBeforeCut is enough for the clients to learn the members, and to get a few grants.
const chunksBeforeCut = 200
