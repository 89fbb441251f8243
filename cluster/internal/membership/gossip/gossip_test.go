package gossip

import (
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// gossipAs starts a node that advertises a DNS name, on a new loopback port. It detects failures
// quickly, and never forgets a dead node.
func gossipAs(t *testing.T, name string) (_ *Gossip, _ *memberlist.Memberlist, address string) {
	t.Helper()
	bound, err := net.ResolveTCPAddr("tcp", porttest.Address(t))
	require.NoError(t, err)
	g, err := New(bound, Options{ID: "n", Address: name, ClusterKey: testKey, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	t.Cleanup(func() { _ = g.Close() })
	g.transport.start(bound.IP, bound.Port+1)
	c := g.config(bound.Port + 1)
	c.ProbeInterval, c.ProbeTimeout, c.GossipToTheDeadTime = 50*time.Millisecond, 20*time.Millisecond, time.Hour
	list, err := memberlist.Create(c)
	require.NoError(t, err)
	g.list.Store(list)
	return g, list, g.transport.tcp.Addr().String()
}

// A node crashes, and its name then leads to another address, as a pod's does.
func TestNodeReturnsAtNewAddress(t *testing.T) {
	const moving = "b.example:7600"
	a, _, first := gossipAs(t, "a.example:7600")
	for _, life := range []string{"first", "second"} {
		b, list, _ := gossipAs(t, moving)
		kit.WaitFor(t, "the node to be listed at its "+life+" address", func() bool {
			_, _ = list.Join([]string{first})
			return slices.Contains(a.Addresses(), moving)
		})
		require.NoError(t, b.Close())
		kit.WaitFor(t, "the node to be declared dead", func() bool { return len(a.Addresses()) == 0 })
	}
}

// A wrong key is logged once per host, whatever its port. Traffic that is not gossip is not logged.
func TestRefusedGossipIsLogged(t *testing.T) {
	var lines strings.Builder
	l := &libraryLog{slog.New(slog.NewTextHandler(&lines, nil)), hashilog.NewRepeats()}
	for port, host := range []byte{1, 1, 2} {
		from := &net.UDPAddr{IP: net.IPv4(127, 0, 0, host), Port: port}
		l.refused(from, errors.New("wrong key"))
		l.refused(from, errNoLabel)
	}
	if strings.Count(lines.String(), "\n") != 2 {
		t.Errorf("got %v; want two lines", lines.String())
	}
}
