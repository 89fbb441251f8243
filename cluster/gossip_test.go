package cluster

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
	"github.com/lockd-io/lockd/cluster/internal/membership/gossip"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport"
)

// openJoining opens a node outside a testCluster, with its own Join list.
func (h testHost) openJoining(t *testing.T, key []byte, id, listen string, expect int, join ...string) *Node {
	t.Helper()
	cfg := Config{
		ID: id, DataDir: filepath.Join(t.TempDir(), id), Listen: listen, Join: join, BootstrapExpect: expect,
		BootstrapWait: time.Millisecond,
		ClusterKey:    key, Wiring: h.wiring(),
	}
	if os.Getenv("TEST_LOG") != "" {
		cfg.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: hashilog.LevelTrace})).With("at", id)
	}
	n, err := Open(cfg)
	require.NoError(t, err)
	t.Cleanup(func() {
		if err := n.Abort(); err != nil {
			t.Errorf("closing %s: %v", id, err)
		}
	})
	return n
}

func isReady(n *Node) func() bool { return func() bool { return n.Health() == nil } }

// A node that joins late needs only one address of one member. It needs
// none if a member has the new node's address. It becomes a member when it is added, never by
// gossip alone.
func TestLateJoinerFindsTheCluster(t *testing.T) { bubble.Test(t, testLateJoinerFindsTheCluster) }

func testLateJoinerFindsTheCluster(t *testing.T) {
	h := newTestHost()
	addresses := h.addresses(6)
	dead := h.Address()
	f := h.openJoining(t, nil, "f", addresses[5], 0) // a bootstraps only if it responds
	a := h.openJoining(t, nil, "a", addresses[0], 3, addresses[1], addresses[2], addresses[5])
	b := h.openJoining(t, nil, "b", addresses[1], 3, addresses[:3]...)
	c := h.openJoining(t, nil, "c", addresses[2], 3, addresses[:3]...)
	for _, n := range []*Node{a, b, c} {
		clustertest.Eventually(t, n.cfg.ID+" to be ready", isReady(n))
	}
	require.NoError(t, f.Abort())
	d := h.openJoining(t, nil, "d", addresses[3], 3, addresses[1])
	for _, late := range []*Node{
		d,
		h.openJoining(t, nil, "e", addresses[4], 3, addresses[2]),
		h.openJoining(t, nil, "f", addresses[5], 3, dead), // a has its address
	} {
		clustertest.Eventually(t, late.cfg.ID+" to find the cluster", func() bool {
			return strings.Contains(late.driver.Status(), "waits to be added to it")
		})
		clustertest.Eventually(t, late.cfg.ID+" to hear of all members", func() bool {
			heard := gossipOf(late).Addresses()
			return slices.Contains(heard, addresses[0]) && slices.Contains(heard, addresses[1]) &&
				slices.Contains(heard, addresses[2])
		})
		if late.identity.ClusterID().Known() || len(a.members.Members()) != 3 {
			t.Errorf("%s is a member but was never added: %+v", late.cfg.ID, a.members.Members())
		}
	}
	clustertest.Eventually(t, "d to be admitted", func() bool {
		for _, n := range []*Node{a, b, c} {
			if n.leadership.Current().Proposer == nil {
				continue
			}
			ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
			defer cancel()
			return n.driver.AddInitialMember(ctx, datadir.InitialMember{Ref: d.identity.Record().Ref, Address: d.address}) == nil
		}
		return false
	})
	clustertest.Eventually(t, "d to be ready", isReady(d))
}

// Gossip does not list nodes with another key.
func TestGossipMembers(t *testing.T) { bubble.Test(t, testGossipMembers) }

func testGossipMembers(t *testing.T) {
	h := newTestHost()
	first, second, third := h.Address(), h.Address(), h.Address()
	a := h.openJoining(t, nil, "a", first, 1)
	h.openJoining(t, nil, "b", second, 0, first)
	stranger := h.openJoining(t, []byte("another key of theirs"), "s", third, 0, first)
	clustertest.Eventually(t, "b to be heard", func() bool {
		return slices.Equal(gossipOf(a).Addresses(), []string{second})
	})
	clustertest.Eventually(t, "the stranger to have tried", func() bool {
		return strings.Contains(stranger.driver.Status(), "no response from")
	})
	if got := gossipOf(stranger).Addresses(); len(got) != 0 {
		t.Errorf("the stranger hears of %v", got)
	}
}

// Node a restarts empty, and lists only itself. It refuses all streams, and so learns of its
// cluster only from their handshakes.
//
//fault:handshake-is-no-sighting
func TestWipedSeedRemembersItsCluster(t *testing.T) {
	bubble.Test(t, testWipedSeedRemembersItsCluster)
}

func testWipedSeedRemembersItsCluster(t *testing.T) {
	h := newTestHost()
	at := h.addresses(3)
	var nodes []*Node
	for i, id := range []string{"a", "b", "c"} {
		nodes = append(nodes, h.openJoining(t, nil, id, at[i], 3, at...))
	}
	for _, n := range nodes {
		clustertest.Eventually(t, "three voters", func() bool { return len(n.members.Voters()) == 3 })
	}
	require.NoError(t, nodes[0].Abort())
	empty := nodes[0].cfg
	empty.DataDir, empty.Join = t.TempDir(), at[:1]
	wiped, err := openNode(empty, testHooks{refuseStream: func(transport.Kind, string) bool { return true }})
	require.NoError(t, err)
	defer wiped.Abort()
	clustertest.Eventually(t, "the sighting to be saved", func() bool {
		return wiped.identity.Record().Seen.Cluster == nodes[1].identity.ClusterID()
	})
	clustertest.Eventually(t, "its status", func() bool { return strings.Contains(wiped.driver.Status(), "contacted by") })
}

// These could as well be one member that has lost its disk, and two new nodes.
//
//fault:short-join-bootstraps
func TestOneSeedFormsNoCluster(t *testing.T) { bubble.Test(t, testOneSeedFormsNoCluster) }

func testOneSeedFormsNoCluster(t *testing.T) {
	h := newTestHost()
	at := h.addresses(3)
	var nodes []*Node
	for i, id := range []string{"a", "b", "c"} {
		nodes = append(nodes, h.openJoining(t, nil, id, at[i], 3, at[0]))
	}
	time.Sleep(time.Minute)
	for _, n := range nodes {
		require.ErrorContains(t, n.Health(), "list every member in join", n.cfg.ID)
	}
}

// A member keeps running with a list that is too short to bootstrap.
func TestShortJoinListIsReported(t *testing.T) { bubble.Test(t, testShortJoinListIsReported) }

func testShortJoinListIsReported(t *testing.T) {
	h := newTestHost()
	at := h.addresses(3)
	a, b := h.openJoining(t, nil, "a", at[0], 3, at...), h.openJoining(t, nil, "b", at[1], 3, at[0], at[2])
	first := h.openJoining(t, nil, "c", at[2], 3, at...)
	clustertest.Eventually(t, "three voters", func() bool { return len(first.members.Voters()) == 3 })
	require.NoError(t, first.Abort())
	short := first.cfg
	short.Join = []string{at[0], at[2]}
	c, err := Open(short)
	require.NoError(t, err)
	defer c.Abort()
	for n, want := range map[*Node]string{a: "^$", b: "^$", c: "no entry of its own for " + at[1] + ":"} {
		clustertest.Eventually(t, "three voters", func() bool { return len(n.members.Voters()) == 3 })
		require.Regexp(t, want, n.driver.SeedProblem(n.members.Voters()), n.cfg.ID)
	}
}

// Two nodes have each formed a cluster, and only then is one given the other's address.
func TestOtherClusterIsReported(t *testing.T) { bubble.Test(t, testOtherClusterIsReported) }

func testOtherClusterIsReported(t *testing.T) {
	h := newTestHost()
	at := h.addresses(2)
	cfg := Config{
		ID: "a", DataDir: t.TempDir(), Listen: at[0], BootstrapExpect: 1, Wiring: h.wiring(),
		BootstrapWait: time.Millisecond,
	}
	b := h.openJoining(t, nil, "b", at[1], 1)
	a, err := Open(cfg)
	require.NoError(t, err)
	clustertest.Eventually(t, "two clusters", func() bool { return a.Health() == nil && b.Health() == nil })
	require.NoError(t, a.Abort())

	var log kit.LogBuffer
	cfg.Join, cfg.Logger = at, slog.New(slog.NewTextHandler(&log, nil))
	a, err = Open(cfg)
	require.NoError(t, err)
	defer a.Abort()
	clustertest.Eventually(t, "an error", func() bool { return strings.Contains(log.String(), "found another cluster") })
	require.Empty(t, gossipOf(a).Addresses())
}

func gossipOf(n *Node) *gossip.Gossip { return n.discovery.(fixedDiscovery).gossip }
