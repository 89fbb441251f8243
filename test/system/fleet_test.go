//go:build root

package system

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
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
	flags = append([]string{"--voters", "3", "--join", join, "--bootstrap-wait", "1s"}, flags...)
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
	c := startFleet(t, "--leave-on-close", "--ephemeral")
	id := c.awaitVoters().ClusterID
	client := c.client(t, lockapi.Options{TTL: time.Minute})
	held, err := client.Mutex("held").Acquire(t.Context())
	require.NoError(t, err)
	last := held.Token
	for i := range 3 {
		address := porttest.Address(t)
		next := c.replica(fmt.Sprint("n", i+4), address, c.endpoints()+","+address, "--leave-on-close", "--ephemeral")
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

// A fleet that ends with its last node tells each command what it would not keep.
func TestFleetRefusesWhatItWouldForget(t *testing.T) {
	t.Parallel()
	endpoints := startFleet(t, "--leave-on-close").endpoints()
	const setting = "--data-dir.*--ephemeral"
	for _, test := range []struct {
		line string
		exit int
		says string
	}{
		{"run --ttl 1m a -- true", 64, `^lockd: acquire "a": .*a TTL of 1m0s.*` + setting},
		{"run --job a --min-hold 1m a -- true", 64, `^lockd: acquire "a": .*a min hold.*` + setting},
		{"hold a", 64, setting},
		{"run a -- " + binary + " value a --set v", 64, setting},
		{"run a -- " + binary + " value a --set v --ephemeral", 0, "^$"},
		{"run --schedule @yearly --window 400d --attempts 1 b -- true", 75, "keeps no history.*--force"},
		{"run --schedule @yearly --window 400d c -- false", 1, ""},
		{"alert alerts -- true", 0, ""},
	} {
		args := strings.Fields(test.line)
		p := start(t, exec.Command(binary, slices.Insert(args, 1, "--endpoints", endpoints)...))
		p.requireExit(t, test.exit)
		require.Regexp(t, test.says, p.Stderr.String(), test.line)
	}
	require.NotEmpty(t, mustLockd(t, "value", "alerts", "--endpoints", endpoints), "the alert's record")
}

// lockd fleet recover changes nothing until quorum is lost. In one run, the survivor then forms a
// new cluster with one dead voter's replacement and without the other, and keeps its process.
func TestFleetRecover(t *testing.T) {
	t.Parallel()
	c := startFleet(t)
	survivor, id := c.nodes[0], c.awaitVoters().ClusterID
	mustLockd(t, "run", "x", "--endpoints", c.endpoints(), "--", binary, "value", "x", "--set", "kept")
	applied := c.awaitVoters().AppliedIndex
	poll(t, "the survivor's log", func() bool { return survivor.Status(t.Context()).AppliedIndex >= uint64(applied) })
	dead := "--dead=" + c.nodes[2].Address
	require.Contains(t, mustLockd(t, "fleet", "recover", dead, "--endpoints", survivor.Address), "nothing was changed")

	c.without(survivor).all().Kill()
	newcomer := c.replica("n2b", c.nodes[1].Address, c.endpoints())
	newcomer.boot()
	poll(t, "the plan", func() bool { // a newcomer leads the command to the survivor
		said, _ := lockd(t.Context(), "fleet", "recover", "--dry-run", "--endpoints", newcomer.Address)
		return strings.Contains(said, "replica n1 has the best log")
	})
	startIn(t, nil, "fleet", "recover", "--endpoints", newcomer.Address).requireExit(t, 1)
	said := mustLockd(t, "fleet", "recover", dead, "--clients-stopped", "--endpoints", newcomer.Address)
	require.Contains(t, said, "cluster "+id+" has lost quorum")
	require.Contains(t, said, "the fleet has a leader: n1")
	require.Contains(t, mustLockd(t, "value", "x", "--endpoints", survivor.Address), "kept", "the value was lost")
}
