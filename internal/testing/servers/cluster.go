//go:build unix

package servers

import (
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/lockd-io/lockd/internal/testing/require"
)

// A Node is one server in a cluster, across restarts.
type Node struct {
	*Process
	ID      string
	Address string // HOST:PORT for clients
	Command []string
	Down    atomic.Bool // killed and not yet restarted
}

// A Cluster is a set of servers that elect a leader.
type Cluster struct {
	Nodes []*Node
	t     *testing.T // owns the nodes, even if a subtest restarts them
	kind  Kind
}

// A Kind adapts a Cluster to one server program.
type Kind struct {
	Ready  func(*Node) bool   // reports whether a started node serves clients
	Leader func(*Node) string // the node's ID if it leads; "" if it knows no leader
}

// Start starts all nodes for the duration of the test, and waits until they are ready.
func Start(t *testing.T, kind Kind, nodes ...*Node) *Cluster {
	t.Helper()
	c := &Cluster{Nodes: nodes, t: t, kind: kind}
	for _, n := range nodes {
		n.Process = Launch(t, n.Command...)
	}
	for _, n := range nodes {
		n.Await(t, n.ID+" is ready", func() bool { return kind.Ready(n) })
	}
	return c
}

// Addresses returns the client addresses of all nodes.
func (c *Cluster) Addresses() (all []string) {
	for _, n := range c.Nodes {
		all = append(all, n.Address)
	}
	return all
}

// Leader returns the node's ID if it leads, and "" if it knows no leader.
func (c *Cluster) Leader(n *Node) string { return c.kind.Leader(n) }

// Roles waits until there is a leader, and returns it and another node.
func (c *Cluster) Roles(t *testing.T) (follower, leader *Node) {
	t.Helper()
	require.Eventually(t, "a leader", func() bool {
		for _, n := range c.Nodes {
			if !n.Down.Load() && c.kind.Leader(n) == n.ID { // querying a killed node would wait for the timeout
				leader = n
			} else {
				follower = n
			}
		}
		return leader != nil
	})
	return follower, leader
}

// Kill kills a node, which stays down until Restart.
func (c *Cluster) Kill(n *Node) {
	n.Down.Store(true)
	n.Process.Kill()
}

// Pause pauses a node until Continue.
func (c *Cluster) Pause(n *Node) {
	n.Down.Store(true)
	_ = n.Process.command.Process.Signal(syscall.SIGSTOP)
}

// Continue resumes a paused node.
func (c *Cluster) Continue(n *Node) {
	_ = n.Process.command.Process.Signal(syscall.SIGCONT)
	n.Down.Store(false)
}

// Restart starts a node that was killed, and waits until it is ready.
func (c *Cluster) Restart(t *testing.T, n *Node) {
	t.Helper()
	n.Process = Launch(c.t, n.Command...)
	n.Await(t, n.ID+" is ready", func() bool { return c.kind.Ready(n) })
	n.Down.Store(false)
}

// Crash kills the leader, and restarts it once another node leads.
func (c *Cluster) Crash(t *testing.T, leader *Node) {
	t.Helper()
	began := time.Now()
	c.Kill(leader)
	_, next := c.Roles(t)
	elected := time.Since(began)
	c.Restart(t, leader)
	t.Logf("%s was killed; %s led after %v, and it was back after %v", leader.ID, next.ID, elected.Round(time.Millisecond),
		time.Since(began).Round(time.Millisecond))
}
