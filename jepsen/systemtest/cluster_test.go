//go:build system

package systemtest

import (
	"cmp"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/jepsen/systemtest/logtest"
	"github.com/lockd-io/lockd/jepsen/systemtest/porttest"
	"github.com/lockd-io/lockd/jepsen/systemtest/require"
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

// boot starts the node.
func (n *node) boot() {
	n.t.Helper()
	args := append(append(append([]string{}, n.prefix...), cmp.Or(n.program, binary), "serve"), n.args...)
	n.process = start(n.t, exec.Command(args[0], args[1:]...))
	n.logs = append(n.logs, &n.process.log)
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
		id := fmt.Sprintf("n%d", i+1)
		n := &node{t: t, id: id, listen: address, args: append([]string{
			"--node-id", id, "--data-dir", filepath.Join(t.TempDir(), id), "--listen", address,
			"--join", strings.Join(addresses, ","), "--bootstrap-expect", "3",
		}, flags...)}
		c.nodes = append(c.nodes, n)
	}
	return c
}

// startCluster starts three nodes and waits until all are ready.
func startCluster(t *testing.T, flags ...string) *cluster {
	t.Helper()
	c := prepareCluster(t, flags...)
	c.bootAll()
	for _, n := range c.nodes {
		awaitReady(t, n.process)
	}
	t.Cleanup(func() {
		if t.Failed() {
			for _, n := range c.nodes {
				t.Logf("%s said at the end:\n%s", n.id, tail(n.log.String(), 30))
			}
		}
	})
	return c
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
func (c *cluster) followers() []*node {
	leader := c.leader()
	var all []*node
	for _, n := range c.nodes {
		if n != leader {
			all = append(all, n)
		}
	}
	return all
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

// run starts `lockd run` with these flags, name and command.
func (c *cluster) run(args ...string) *process {
	c.t.Helper()
	return start(c.t, exec.Command(binary, append([]string{"run", "--endpoints", c.endpoints()}, args...)...))
}

// awaitReady waits until a node reports that it is ready.
func awaitReady(t *testing.T, node *process) {
	t.Helper()
	require.Eventually(t, "the node is ready", func() bool { return strings.Contains(node.out.String(), "ready node=") })
}

// longNames returns the maximum number of names for an acquire, each of maximum length.
func longNames(prefix string) (names []lockapi.LockSpec) {
	for i := range fsm.SpecsMax {
		name := fmt.Sprint(prefix, i)
		names = append(names, lockapi.Exclusive(name+strings.Repeat(".", fsm.NameSizeMax-len(name))))
	}
	return names
}
