//go:build unix

package servers

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/launcher"
)

// A Cluster is a set of servers that elect a leader.
type Cluster struct {
	Nodes launcher.Cluster
	t     *testing.T // owns the nodes, even if a subtest restarts them
	kind  Kind
}

// A Kind adapts a Cluster to one server program.
type Kind struct {
	Ready  func(*launcher.Node) bool   // reports whether a started node serves clients
	Leader func(*launcher.Node) string // the node's ID if it leads; "" if it knows no leader
}

// Start starts all nodes for the duration of the test, and waits until they are ready.
func Start(t *testing.T, kind Kind, nodes ...*launcher.Node) *Cluster {
	t.Helper()
	c := &Cluster{Nodes: nodes, t: t, kind: kind}
	for _, n := range nodes {
		Boot(t, n)
	}
	for _, n := range nodes {
		c.awaitReady(t, n)
	}
	return c
}

func (c *Cluster) awaitReady(t *testing.T, n *launcher.Node) {
	t.Helper()
	(&Process{n.Latest()}).Await(t, n.ID+" is ready", func() bool { return c.kind.Ready(n) })
}

// Leader returns the node's ID if it leads, and "" if it knows no leader.
func (c *Cluster) Leader(n *launcher.Node) string { return c.kind.Leader(n) }

// Roles waits until there is a leader, and returns it and another node.
func (c *Cluster) Roles(t *testing.T) (follower, leader *launcher.Node) {
	t.Helper()
	kit.WaitFor(t, "a leader", func() bool {
		for _, n := range c.Nodes {
			if n.Up() && c.kind.Leader(n) == n.ID { // querying a killed node would wait for the timeout
				leader = n
			} else {
				follower = n
			}
		}
		return leader != nil
	})
	return follower, leader
}

// Restart starts a node that was killed, and waits until it is ready.
func (c *Cluster) Restart(t *testing.T, n *launcher.Node) {
	t.Helper()
	Boot(c.t, n)
	c.awaitReady(t, n)
}

// Crash kills the leader, and restarts it once another node leads.
func (c *Cluster) Crash(t *testing.T, leader *launcher.Node) {
	t.Helper()
	began := time.Now()
	leader.Kill()
	_, next := c.Roles(t)
	elected := time.Since(began)
	c.Restart(t, leader)
	t.Logf("%s was killed; %s led after %v, and it was back after %v", leader.ID, next.ID, elected.Round(time.Millisecond),
		time.Since(began).Round(time.Millisecond))
}
