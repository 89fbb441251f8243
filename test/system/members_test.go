//go:build root

package system

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/porttest"
)

// membersRoundsDefault is how many times TestMembersChangeUnderLoad runs all changes.
const membersRoundsDefault = 1

// prepare returns an unstarted node that will find the cluster and wait to be added.
func (c *cluster) prepare(id string) *node {
	c.t.Helper()
	key := c.nodes[0].Flag("--cluster-key-file")
	return newNode(c.t, id, porttest.Address(c.t), "--join", c.endpoints(), "--cluster-key-file", key)
}

// members runs lockd members against all nodes and checks that it succeeds.
func (c *cluster) members(args ...string) {
	c.t.Helper()
	began := time.Now()
	p := startIn(c.t, nil, append([]string{"members", "--endpoints", c.endpoints()}, args...)...)
	defer func() {
		if took := time.Since(began); took > 3*time.Second {
			c.t.Logf("members %v took %v: %s", args, took, p.Stdout.String())
		}
	}()
	p.requireExit(c.t, 0)
}

// add starts a node and adds it.
func (c *cluster) add(id string) {
	c.t.Helper()
	n := c.prepare(id)
	n.boot()
	c.members("add", id, n.Address)
	c.nodes = append(c.nodes, n)
	n.AwaitReady(c.t)
}

// forget checks that a removed node exits on its own and logs why.
func (c *cluster) forget(n *node) {
	c.t.Helper()
	if code := n.wait(c.t); code == 0 || !strings.Contains(n.Stderr.String(), "was removed from the cluster") {
		c.t.Errorf("%s was removed, and exits %d:\n%s", n.ID, code, tail(n.Stderr.String(), 5))
	}
	c.drop(n)
}

func (c *cluster) drop(n *node) {
	c.nodes = slices.DeleteFunc(c.nodes, func(o *node) bool { return o == n })
}

// replace replaces a live node with a new one.
func (c *cluster) replace(old *node, id string) {
	c.t.Helper()
	n := c.prepare(id)
	n.boot()
	c.members("replace", old.ID, id, n.Address)
	c.nodes = append(c.nodes, n)
	c.forget(old)
	n.AwaitReady(c.t)
}

// replaceDead kills a node, wipes its disk, and replaces it with a new one.
func (c *cluster) replaceDead(old *node, id string) {
	c.t.Helper()
	c.lose(old)
	n := c.prepare(id)
	n.boot()
	c.members("replace", old.ID, id, n.Address)
	c.nodes = append(c.nodes, n)
	n.AwaitReady(c.t)
}

// returnWiped kills a node, wipes its disk, and restarts it under the same ID while the replace
// command waits for it.
func (c *cluster) returnWiped(n *node) {
	c.t.Helper()
	c.lose(n)
	command := startIn(c.t, nil, "members", "--endpoints", c.endpoints(), "replace", n.ID, n.ID, n.Address)
	command.awaitOutput(c.t, "check that it is running")
	n.boot()
	command.requireExit(c.t, 0)
	c.nodes = append(c.nodes, n)
	n.AwaitReady(c.t)
}

// lose kills a node, wipes its disk, and waits until the leader reports it as down.
func (c *cluster) lose(n *node) {
	c.t.Helper()
	n.Kill()
	require.NoError(c.t, os.RemoveAll(n.DataDir()))
	c.drop(n)
	c.awaitDead(n.ID)
}

// awaitDead waits until the leader reports a node as down.
func (c *cluster) awaitDead(id string) {
	c.t.Helper()
	poll(c.t, id+" is reported as down", func() bool {
		var s status
		if query(&s, "status", "--endpoints", c.endpoints()) != nil || s.Leader == "" {
			return false
		}
		for _, n := range s.Nodes {
			if n.ID == id {
				return !n.Alive
			}
		}
		return false
	})
}

// Under continuous load, the cluster grows to five nodes and shrinks again, permanently loses its
// leader, has every node replaced in turn, and readmits wiped nodes. The clients know only the
// first three nodes, which are soon all gone.
func TestMembersChangeUnderLoad(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	k := startCrowd(c)
	k.during("nothing happens", func() {})
	next := 4
	id := func() string { next++; return fmt.Sprintf("n%d", next-1) }
	for range roundsAsked(t, membersRoundsDefault) {
		k.during("3 to 5 nodes", func() { c.add(id()); c.add(id()) })
		k.during("the leader is removed", func() {
			leader := c.leader()
			c.members("remove", leader.ID)
			c.forget(leader)
		})
		k.during("4 to 3 nodes", func() {
			n := c.followers()[0]
			c.members("remove", n.ID)
			c.forget(n)
		})
		for _, old := range slices.Clone(c.nodes) {
			k.during("replace "+old.ID, func() { c.replace(old, id()) })
		}
		k.during("replace a dead node", func() { c.replaceDead(c.followers()[0], id()) })
		k.during("a node comes back with an empty disk", func() { c.returnWiped(c.followers()[0]) })
	}
	k.end()
}
