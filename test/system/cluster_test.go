//go:build root

package system

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// A node is one `lockd serve`, across restarts.
type node struct {
	*launcher.Node
	*process // the latest
	t        *testing.T
	logs     []*kit.LogBuffer // of all its processes
}

// newNode returns a node that is not started. It has an empty data directory and, unless the flags
// name one, a cluster key of its own.
func newNode(t *testing.T, id, address string, flags ...string) *node {
	flags = append([]string{"--cluster-key-file", servers.KeyFile(t)}, flags...)
	return &node{Node: launcher.NewNode(binary, id, address, filepath.Join(t.TempDir(), id), flags...), t: t}
}

// boot starts the node.
func (n *node) boot() {
	n.t.Helper()
	n.process = &process{servers.Boot(n.t, n.Node)}
	n.logs = append(n.logs, &n.Stderr)
}

// start starts the node and waits until it is ready.
func (n *node) start() {
	n.t.Helper()
	n.boot()
	n.AwaitReady(n.t)
}

// terminate stops the node gracefully.
func (n *node) terminate() {
	n.t.Helper()
	n.Signal(syscall.SIGTERM)
	n.requireExit(n.t, 0)
}

// logged counts the occurrences of text in the logs of all its processes.
func (n *node) logged(text string) int {
	count := 0
	for _, log := range n.logs {
		count += strings.Count(log.String(), text)
	}
	return count
}

// hasSnapshot reports whether the node has a complete snapshot that includes a log index.
func (n *node) hasSnapshot(index uint64) bool {
	found, _ := filepath.Glob(filepath.Join(n.DataDir(), "snapshots", "*-*-*[0-9]")) // TERM-INDEX-TIME
	return slices.ContainsFunc(found, func(path string) bool {
		return number(n.t, strings.Split(filepath.Base(path), "-")[1]) >= index
	})
}

// A cluster is three nodes on loopback.
type cluster struct {
	t     *testing.T
	nodes []*node
}

// prepareCluster returns three nodes that are not started.
func prepareCluster(t *testing.T, flags ...string) *cluster {
	t.Helper()
	c := &cluster{t: t}
	for _, n := range servers.NewCluster(t, 3, flags...) {
		c.nodes = append(c.nodes, &node{Node: n, t: t})
	}
	return c
}

// startCluster starts three nodes and waits until all are ready.
func startCluster(t *testing.T, flags ...string) *cluster {
	t.Helper()
	c := prepareCluster(t, flags...)
	c.start()
	return c
}

func (c *cluster) bootAll() {
	for _, n := range c.nodes {
		n.boot()
	}
}

// start starts all nodes and waits until they are ready. If the test fails, it shows their logs.
func (c *cluster) start() {
	c.t.Helper()
	c.bootAll()
	c.showLogsOnFailure()
	for _, n := range c.nodes {
		n.AwaitReady(c.t)
	}
}

func (c *cluster) showLogsOnFailure() {
	c.t.Cleanup(func() {
		if c.t.Failed() {
			c.t.Log(c.all().Logs())
		}
	})
}

// all returns the current nodes, to act on all of them.
func (c *cluster) all() (all launcher.Cluster) {
	for _, n := range c.nodes {
		all = append(all, n.Node)
	}
	return all
}

func (c *cluster) endpoints() string { return c.all().Endpoints() }

// leader waits until there is a leader, and returns it.
func (c *cluster) leader() *node {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), waitTimeout)
	defer cancel()
	i, err := c.all().AwaitLeader(ctx)
	require.NoError(c.t, err)
	return c.nodes[i]
}

// followers returns the nodes that do not lead.
func (c *cluster) followers() []*node { return c.without(c.leader()).nodes }

// without returns a view of the cluster that omits a node.
func (c *cluster) without(n *node) *cluster {
	return &cluster{t: c.t, nodes: slices.DeleteFunc(slices.Clone(c.nodes), func(o *node) bool { return o == n })}
}

// statusOf returns the status of one of the endpoints.
func statusOf(t *testing.T, endpoints string, flags ...string) (s status) {
	t.Helper()
	mustQuery(t, &s, append([]string{"status", "--endpoints", endpoints}, flags...)...)
	return s
}

// show returns a lock's state. After an outage, the test must first wait for a leader.
func (c *cluster) show(name string) (s lockState) {
	c.t.Helper()
	mustQuery(c.t, &s, "show", name, "--endpoints", c.endpoints())
	return s
}

func (c *cluster) awaitHolders(name string, n int) {
	c.t.Helper()
	poll(c.t, fmt.Sprint(n, " holders of ", name), func() bool { return len(c.show(name).Holders) == n })
}

func (c *cluster) awaitWaiters(name string, n int) {
	c.t.Helper()
	poll(c.t, fmt.Sprint(n, " waiters for ", name), func() bool { return len(c.show(name).Waiters) == n })
}

// client returns a client of the cluster, which is closed when the test ends.
func (c *cluster) client(t *testing.T, o lockapi.Options) *lockapi.Client {
	t.Helper()
	client, err := lockapi.Open(t.Context(), "lockd://"+c.endpoints(), o)
	require.NoError(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond) // the nodes might be down
		defer cancel()
		_ = client.Close(ctx)
	})
	return client
}

// cycle acquires and releases a lock.
func cycle(ctx context.Context, acquire func(context.Context) (*lockapi.Grant, error)) error {
	grant, err := acquire(ctx)
	if err != nil {
		return err
	}
	return grant.Release(ctx)
}

// run starts `lockd run` with these flags, name and command.
func (c *cluster) run(args ...string) *process {
	c.t.Helper()
	return start(c.t, exec.Command(binary, append([]string{"run", "--endpoints", c.endpoints()}, args...)...))
}

// holdingRun starts a run that writes its token to a file, and holds the lock until
// release is called.
func (c *cluster) holdingRun(name, ttl string) (p *process, token uint64, release func()) {
	c.t.Helper()
	dir := c.t.TempDir()
	file, stop := filepath.Join(dir, "token"), filepath.Join(dir, "stop")
	p = c.run("--ttl", ttl, name, "--", "sh", "-c",
		fmt.Sprintf(`echo $LOCKD_TOKEN > %s.new; mv %s.new %s; while [ ! -e %s ]; do sleep 0.05; done`,
			file, file, file, stop))
	kit.WaitFor(c.t, "the child runs under "+name, func() bool { return fileExists(file) })
	return p, number(c.t, readFile(c.t, file)), func() { writeFile(c.t, stop, "") }
}

// longNames returns the maximum number of names for an acquire, each of maximum length.
func longNames(prefix string) (names []lockapi.LockSpec) {
	for i := range api.SpecsMax {
		name := fmt.Sprint(prefix, i)
		names = append(names, lockapi.Exclusive(name+strings.Repeat(".", api.NameSizeMax-len(name))))
	}
	return names
}
