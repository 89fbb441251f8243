//go:build system

package system

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/testing/logtest"
	"github.com/lockd-io/lockd/internal/testing/porttest"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/lockapi"
)

// A node is one `lockd serve`, across restarts.
type node struct {
	*process
	t      *testing.T
	id     string
	listen string // where clients and nodes reach it
	prefix []string
	// program is the binary to run; "" for the current build.
	program string
	args    []string
	logs    []*logtest.Buffer // of all its processes
}

// newNode returns a node that is not started, with an empty data directory.
func newNode(t *testing.T, id, listen string, flags ...string) *node {
	args := []string{"--node-id", id, "--data-dir", filepath.Join(t.TempDir(), id), "--listen", listen}
	return &node{t: t, id: id, listen: listen, args: append(args, flags...)}
}

// boot starts the node.
func (n *node) boot() {
	n.t.Helper()
	args := append(append(append([]string{}, n.prefix...), cmp.Or(n.program, binary), "serve"), n.args...)
	n.process = start(n.t, exec.Command(args[0], args[1:]...))
	n.logs = append(n.logs, &n.process.log)
}

// start starts the node and waits until it is ready.
func (n *node) start() {
	n.t.Helper()
	n.boot()
	n.awaitReady(n.t)
}

// terminate stops the node gracefully.
func (n *node) terminate() {
	n.t.Helper()
	n.signal(syscall.SIGTERM)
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

// A cluster is three nodes on loopback.
type cluster struct {
	t     *testing.T
	nodes []*node
}

// prepareCluster returns three nodes that are not started.
func prepareCluster(t *testing.T, flags ...string) *cluster {
	t.Helper()
	c := &cluster{t: t}
	addresses := porttest.Addresses(t, 3)
	for i, address := range addresses {
		n := newNode(t, fmt.Sprint("n", i+1), address, "--join", strings.Join(addresses, ","), "--bootstrap-expect", "3")
		n.args = append(n.args, flags...)
		c.nodes = append(c.nodes, n)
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
	c.t.Cleanup(func() {
		if c.t.Failed() {
			for _, n := range c.nodes {
				c.t.Logf("%s said at the end:\n%s", n.id, tail(n.log.String(), 30))
			}
		}
	})
	for _, n := range c.nodes {
		n.awaitReady(c.t)
	}
}

func (c *cluster) signalAll(s syscall.Signal) {
	for _, n := range c.nodes {
		n.signal(s)
	}
}

func (c *cluster) killAll() {
	c.signalAll(syscall.SIGKILL)
	for _, n := range c.nodes {
		n.kill()
	}
}

func (c *cluster) endpoints() string {
	var all []string
	for _, n := range c.nodes {
		all = append(all, n.listen)
	}
	return strings.Join(all, ",")
}

// leader waits until a running node reports a running leader, and returns it.
func (c *cluster) leader() *node {
	c.t.Helper()
	var found *node
	require.Eventually(c.t, "a leader", func() bool {
		for _, asked := range c.nodes {
			if !asked.running() {
				continue
			}
			var s status
			if query(&s, "status", "--endpoints", asked.listen) != nil || s.Leader == "" {
				continue
			}
			for _, n := range c.nodes {
				if n.id == s.Leader && n.running() {
					found = n
					return true
				}
			}
		}
		return false
	})
	return found
}

// followers returns the nodes that do not lead.
func (c *cluster) followers() []*node { return c.without(c.leader()).nodes }

// without returns a view of the cluster that omits a node.
func (c *cluster) without(n *node) *cluster {
	return &cluster{t: c.t, nodes: slices.DeleteFunc(slices.Clone(c.nodes), func(o *node) bool { return o == n })}
}

// statusOf waits until one of the endpoints responds, and returns its status.
func statusOf(t *testing.T, endpoints string) (s status) {
	t.Helper()
	require.Eventually(t, "a status", func() bool { return query(&s, "status", "--endpoints", endpoints) == nil })
	return s
}

func (c *cluster) show(name string) lockState {
	c.t.Helper()
	var s lockState
	require.Eventually(c.t, "show "+name, func() bool {
		s = lockState{}
		return query(&s, "show", name, "--endpoints", c.endpoints()) == nil
	})
	return s
}

func (c *cluster) awaitHolders(name string, n int) {
	c.t.Helper()
	require.Eventually(c.t, fmt.Sprint(n, " holders of ", name), func() bool { return len(c.show(name).Holders) == n })
}

func (c *cluster) awaitWaiters(name string, n int) {
	c.t.Helper()
	require.Eventually(c.t, fmt.Sprint(n, " waiters for ", name), func() bool { return len(c.show(name).Waiters) == n })
}

// client returns a client of the cluster, which is closed when the test ends.
func (c *cluster) client(t *testing.T, o lockapi.Options) *lockapi.Client {
	t.Helper()
	client, err := lockapi.Open(t.Context(), "lockd://"+c.endpoints(), o)
	require.NoError(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second) // the nodes might be down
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

// longNames returns the maximum number of names for an acquire, each of maximum length.
func longNames(prefix string) (names []lockapi.LockSpec) {
	for i := range fsm.SpecsMax {
		name := fmt.Sprint(prefix, i)
		names = append(names, lockapi.Exclusive(name+strings.Repeat(".", fsm.NameSizeMax-len(name))))
	}
	return names
}
