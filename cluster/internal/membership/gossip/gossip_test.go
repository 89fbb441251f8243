package gossip

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"
)

// A network connects nodes with pipes. A dial to silentAddress never completes.
type network struct {
	nodes sync.Map // *Gossip by address
}

const silentAddress = "10.0.0.0:1"

func (n *network) dial(ctx context.Context, address string) (net.Conn, error) {
	if address == silentAddress {
		<-ctx.Done()
	}
	peer, found := n.nodes.Load(address)
	if !found {
		return nil, syscall.ECONNREFUSED
	}
	here, there := net.Pipe()
	go func() { _ = peer.(*Gossip).Serve(vanishing{there}) }()
	return here, nil
}

// vanishing is a connection whose end goes unnoticed, like that to a host that has lost power.
type vanishing struct{ net.Conn }

func (v vanishing) Close() error {
	_ = v.SetDeadline(time.Now()) // ends a Read in progress
	time.Sleep(time.Millisecond)
	_ = v.SetDeadline(time.Time{})
	_, err := io.Copy(io.Discard, v.Conn)
	return err
}

// start runs a node whose other members have moved away from silentAddress.
func (n *network) start(t *testing.T, address string, join ...string) (_ *Gossip, stop func()) {
	g := New(Options{
		Address: address, Join: join, Dial: n.dial, Logger: slog.New(slog.DiscardHandler),
		Members: func() []string { return []string{silentAddress} },
	})
	n.nodes.Store(address, g)
	ctx, cancel := context.WithCancel(t.Context())
	go g.Run(ctx)
	t.Cleanup(func() { time.Sleep(time.Minute) }) // for memberlist's last probe
	return g, func() {
		n.nodes.Delete(address)
		cancel()
	}
}

func host(i int) string { return fmt.Sprintf("10.0.0.%d:7600", i) }

// Each node knows only the next, which starts after it. A silent address delays nothing.
func TestChainOfSeeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := new(network)
		first, _ := n.start(t, host(1), host(2))
		for i := 2; i <= 5; i++ {
			time.Sleep(2 * searchInterval)
			g, _ := n.start(t, host(i), host(i+1))
			time.Sleep(2 * searchInterval)
			require.Len(t, g.Addresses(), i-1)
		}
		time.Sleep(5 * time.Minute)
		require.Equal(t, []string{host(2), host(3), host(4), host(5)}, first.Addresses())
	})
}

// A host vanishes, and its name then leads to another, as a pod's does.
func TestNodeReturnsOnAnotherHost(t *testing.T) {
	name := host(2) // an IP address needs no DNS, and is a name to the transport
	synctest.Test(t, func(t *testing.T) {
		n := new(network)
		a, _ := n.start(t, host(1))
		for range 2 {
			_, stop := n.start(t, name, host(1))
			time.Sleep(10 * time.Second)
			for range 100 {
				require.Equal(t, []string{name}, a.Addresses())
				time.Sleep(time.Second)
			}
			stop()
			time.Sleep(20 * time.Second)
			require.Empty(t, a.Addresses())
		}
	})
}

func TestNodesAreBounded(t *testing.T) {
	nodes := newLiveNodes()
	require.Error(t, nodes.NotifyAlive(&memberlist.Node{Name: "no address"}))
	require.Error(t, nodes.NotifyAlive(&memberlist.Node{Name: "a:1", Meta: make([]byte, memberlist.MetaMaxSize+1)}))
	for i := range nodesMax {
		n := &memberlist.Node{Name: host(i)}
		require.NoError(t, nodes.NotifyAlive(n))
		nodes.NotifyJoin(n)
	}
	require.Error(t, nodes.NotifyAlive(&memberlist.Node{Name: "a:1"}))
	require.NoError(t, nodes.NotifyAlive(&memberlist.Node{Name: host(1)}), "one that is known")
}

// A seed lists no other node. If it restarts before it is missed, no node joins it either.
func TestRestartedSeedRejoins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := new(network)
		_, stop := n.start(t, host(1))
		n.start(t, host(2), host(1))
		for range 10 {
			time.Sleep(time.Minute)
			stop()
			var seed *Gossip
			seed, stop = n.start(t, host(1))
			time.Sleep(streamTimeout + 5*probeInterval) // memberlist can skip every other probe
			require.Equal(t, []string{host(2)}, seed.Addresses())
		}
	})
}
