//go:build root

package system

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// replica returns an unstarted node of a fleet.
func (c *cluster) replica(id, address, join string, flags ...string) *node {
	flags = append([]string{"--voters", "3", "--join", join}, flags...)
	return &node{Node: launcher.NewNode(binary, id, address, filepath.Join(c.t.TempDir(), id), flags...), t: c.t}
}

// startFleet starts three nodes that manage their own membership, and waits until all vote.
func startFleet(t *testing.T, flags ...string) *cluster {
	c := &cluster{t: t}
	addresses := []string{porttest.Address(t), porttest.Address(t), porttest.Address(t)}
	for i, address := range addresses {
		c.nodes = append(c.nodes, c.replica(fmt.Sprint("n", i+1), address, strings.Join(addresses, ","), flags...))
	}
	c.start()
	c.awaitVoters()
	return c
}

// awaitVoters waits until the three nodes are the only members, and all vote.
func (c *cluster) awaitVoters() (s admin.Status) {
	c.t.Helper()
	poll(c.t, "three voters", func() bool {
		s = admin.Status{}
		return query(&s, "status", "--endpoints", c.endpoints()) == nil && len(s.Nodes) == 3 && s.Fleet.Tolerates == 1
	})
	return s
}

// Every node is replaced by one with a new ID, address and disk, without an operator. A client
// keeps its lock throughout.
func TestFleetRollingReplacement(t *testing.T) {
	t.Parallel()
	c := startFleet(t, "--leave-on-close")
	id := c.awaitVoters().ClusterID
	client := c.client(t, lockapi.Options{TTL: time.Minute})
	held, err := client.Mutex("held").Acquire(t.Context())
	require.NoError(t, err)
	last := held.Token
	for i := range 3 {
		address := porttest.Address(t)
		next := c.replica(fmt.Sprint("n", i+4), address, c.endpoints()+","+address, "--leave-on-close")
		next.start()
		c.nodes[i].terminate()
		c.nodes[i] = next
		require.Equal(t, id, c.awaitVoters().ClusterID, "the cluster was replaced")
		grant, err := client.Mutex("other").Acquire(t.Context())
		require.NoError(t, err)
		require.Greater(t, grant.Token, last, "the token did not rise")
		require.NoError(t, grant.Release(t.Context()))
		last = grant.Token
	}
	require.NoError(t, held.Store(t.Context(), "still held"))
	mustLockd(t, "doctor", "--endpoints", c.endpoints())
}

// lockd fleet recover refuses until quorum is lost. The survivor then forms a new cluster with the
// dead voters' replacements, without restarting its process.
func TestFleetRecover(t *testing.T) {
	t.Parallel()
	c := startFleet(t)
	survivor, id := c.nodes[0], c.awaitVoters().ClusterID
	mustLockd(t, "run", "x", "--endpoints", c.endpoints(), "--", binary, "value", "x", "--set", "kept")
	applied := c.awaitVoters().AppliedIndex
	poll(t, "the survivor's log", func() bool { return survivor.Status(t.Context()).AppliedIndex >= uint64(applied) })
	command := []string{"fleet", "recover", "--endpoints", survivor.Address}
	startIn(t, nil, command...).requireExit(t, 1)

	join := c.endpoints()
	c.without(survivor).all().Kill()
	for i, dead := range c.nodes[1:] {
		c.nodes[i+1] = c.replica(dead.ID+"b", dead.Address, join)
		c.nodes[i+1].boot()
	}
	var said string
	poll(t, "the recovery to be accepted", func() bool { // a newcomer leads the command to the survivor
		var err error
		said, err = lockd(t.Context(), "fleet", "recover", "--endpoints", c.nodes[2].Address)
		return err == nil
	})
	require.Contains(t, said, "has the best log")
	require.NotContains(t, said, "term 0")
	for _, n := range c.nodes {
		n.AwaitReady(t)
	}
	require.NotEqual(t, id, c.awaitVoters().ClusterID, "the cluster was not replaced")
	value := mustLockd(t, "value", "x", "--endpoints", c.endpoints())
	require.Contains(t, value, "kept", "the value was lost")
}
