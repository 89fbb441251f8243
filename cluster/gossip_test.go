package cluster

import (
	"context"
	"log/slog"
	"net"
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
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

func above(address string) string {
	out, _ := member.PortAbove(address)
	return out
}

// openGossiping opens a node with gossip.
func openGossiping(t *testing.T, key []byte, id, listen string, expect int, join ...string) *Node {
	t.Helper()
	clustertest.Parallel(t)
	cfg := Config{
		ID: id, DataDir: filepath.Join(t.TempDir(), id), Listen: listen, Join: join, BootstrapExpect: expect,
		ClusterKey: key, HeartbeatTimeout: 300 * time.Millisecond,
	}
	if os.Getenv("LOCKD_TEST_LOG") != "" {
		cfg.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: hashilog.LevelTrace})).With("at", id)
	}
	n, err := openNode(cfg, testHooks{writeTimeout: testTimeout})
	require.NoError(t, err)
	t.Cleanup(func() {
		if err := n.Abort(); err != nil {
			t.Errorf("closing %s: %v", id, err)
		}
	})
	return n
}

func isReady(n *Node) func() bool { return func() bool { return n.Health() == nil } }

// A node that joins late needs only one address of one member, or of that member's gossip. It needs
// none if a member has the new node's address. It becomes a member when it is added, never by
// gossip alone.
func TestLateJoinerFindsTheCluster(t *testing.T) {
	key := porttest.ClusterKey()
	addresses := porttest.Addresses(t, 6)
	dead := porttest.Address(t)
	a := openGossiping(t, key, "a", addresses[0], 3, addresses[5])
	b := openGossiping(t, key, "b", addresses[1], 3, above(addresses[0]))
	c := openGossiping(t, key, "c", addresses[2], 3, addresses[0])
	for _, n := range []*Node{a, b, c} {
		clustertest.Eventually(t, n.cfg.ID+" to be ready", isReady(n))
	}
	d := openGossiping(t, key, "d", addresses[3], 3, addresses[1])
	for _, late := range []*Node{
		d,
		openGossiping(t, key, "e", addresses[4], 3, above(addresses[2])),
		openGossiping(t, key, "f", addresses[5], 3, dead, above(dead)), // a has its address
	} {
		clustertest.Eventually(t, late.cfg.ID+" to find the cluster", func() bool {
			return strings.Contains(late.driver.Status(), "waits to be added to it")
		})
		clustertest.Eventually(t, late.cfg.ID+" to hear of all members", func() bool {
			heard := late.gossip.Addresses()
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

// Nodes that have only each other's gossip addresses form a cluster.
func TestGossipPortsForm(t *testing.T) {
	key := porttest.ClusterKey()
	first, second := porttest.Address(t), porttest.Address(t)
	a := openGossiping(t, key, "a", first, 2, above(second))
	b := openGossiping(t, key, "b", second, 2, above(first))
	clustertest.Eventually(t, "a cluster", func() bool { return a.Health() == nil && b.Health() == nil })
	clustertest.Eventually(t, "company", func() bool {
		return len(a.gossip.Members()) == 2 && len(b.gossip.Members()) == 2
	})
}

// Gossip does not list nodes with another key, nor nodes that have left.
func TestGossipMembers(t *testing.T) {
	key := porttest.ClusterKey()
	first, second, third := porttest.Address(t), porttest.Address(t), porttest.Address(t)
	a := openGossiping(t, key, "a", first, 1)
	b := openGossiping(t, key, "b", second, 0, first)
	stranger := openGossiping(t, []byte("another key of theirs"), "s", third, 0, above(first))
	clustertest.Eventually(t, "b to be heard", func() bool { return slices.Equal(a.gossip.Addresses(), []string{second}) })
	clustertest.Eventually(t, "the stranger to have tried", func() bool {
		return strings.Contains(stranger.driver.Status(), "no response from")
	})
	if got := stranger.gossip.Addresses(); len(got) != 0 {
		t.Errorf("the stranger hears of %v", got)
	}
	_ = b.gossip.Leave() // an error only means that a did not confirm within a second
	clustertest.Eventually(t, "b to be gone", func() bool { return len(a.gossip.Addresses()) == 0 })
}

func TestGossipNeedsThePortAbove(t *testing.T) {
	open := func(listen string) error {
		n, err := Open(Config{ID: "a", DataDir: t.TempDir(), Listen: listen, BootstrapExpect: 1})
		if err == nil {
			_ = n.Abort()
		}
		return err
	}
	for _, network := range []string{"tcp", "udp"} {
		address := porttest.Address(t)
		var closer interface{ Close() error }
		var err error
		if network == "tcp" {
			closer, err = net.Listen(network, above(address))
		} else {
			closer, err = net.ListenPacket(network, above(address))
		}
		require.NoError(t, err)
		if err := open(address); err == nil || !strings.Contains(err.Error(), "gossip needs the port above") {
			t.Errorf("with the %s port taken: %v", network, err)
		}
		closer.Close()
		if err := open(address); err != nil {
			t.Errorf("with the %s port free again: %v", network, err)
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:65535")
	require.NoError(t, err)
	l.Close()
	if err := open("127.0.0.1:65535"); err == nil || !strings.Contains(err.Error(), "listen on a lower port") {
		t.Errorf("with the last port: %v", err)
	}
}

// A node without gossip is given the gossip port of another node instead of its own port.
func TestJoinByGossipPortWithoutGossip(t *testing.T) {
	key := porttest.ClusterKey()
	first := porttest.Address(t)
	a := openGossiping(t, key, "a", first, 1)
	clustertest.Eventually(t, "a to be ready", isReady(a))
	b, err := Open(Config{ID: "b", DataDir: t.TempDir(), Listen: "127.0.0.1:0", Join: []string{above(first)},
		ClusterKey: key, NoGossip: true})
	require.NoError(t, err)
	defer b.Abort()
	clustertest.Eventually(t, "b to find the cluster", func() bool {
		return strings.Contains(b.driver.Status(), "waits to be added to it")
	})
}

func TestNoGossipOpensNoPort(t *testing.T) {
	n, err := Open(Config{
		ID: "a", DataDir: t.TempDir(), Listen: porttest.Address(t), BootstrapExpect: 1, NoGossip: true,
	})
	require.NoError(t, err)
	defer n.Abort()
	l, err := net.Listen("tcp", above(n.address))
	require.NoError(t, err, "the port above is taken")
	l.Close()
	if n.hints() != nil {
		t.Error("hears something")
	}
}
