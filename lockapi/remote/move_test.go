package remote

import (
	"context"
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

// The advertised addresses are unreachable, and a failure has made the client forget which of its
// endpoints leads to the leader.
func TestLeaderIsFoundBehindNAT(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	routes := map[string]string{"a:1": w.nodes[0].proxy.Address(), "b:1": w.nodes[1].proxy.Address()}
	o := patient
	o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		if routes[address] == "" {
			return nil, syscall.EHOSTUNREACH
		}
		return dial.TCP(ctx, routes[address])
	}
	b, err := Open([]string{"a:1", "b:1"}, o)
	require.NoError(t, err)
	defer b.Close()
	require.NoError(t, b.Reach(t.Context()))
	w.nodes[0].proxy.SetDown(true)
	until(t, "connected to the follower", func() bool { return b.connectedTo() == "n1" })
	w.nodes[0].proxy.SetDown(false)
	w.keepBusy(b)
	until(t, "connected to the leader", func() bool { return b.connectedTo() == "n0" })
}

// Any program could listen at the leader's address, and would get the auth token.
//
//fault:auth-token-goes-to-members
func TestPlaintextAuthTokenStaysAtTheEndpoints(t *testing.T) {
	scripted(t, func(t *testing.T, s *script, b *Backend) {
		s.hellos <- &lockdv1.Hello{ClusterId: "c1", Node: "n1", Leader: "n2", LeaderAddress: "b:1"}
		pass(2 * moveAfterMax)
		require.EqualValues(t, 1, s.links.Load())
	})
}

// The leader advertises an address that the client must not dial, but an endpoint leads there too.
func TestRestrictedClientFindsTheLeaderAmongItsEndpoints(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 2)
	routes := map[string]string{"a:1": w.nodes[0].proxy.Address(), "b:1": w.nodes[1].proxy.Address()}
	o := patient
	o.EndpointsOnly = true
	o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		assert.Contains(t, routes, address)
		return dial.TCP(ctx, routes[address])
	}
	w.nodes[0].proxy.SetDown(true)
	b, err := Open([]string{"a:1", "b:1"}, o)
	require.NoError(t, err)
	defer b.Close()
	require.NoError(t, b.Reach(t.Context()))
	w.nodes[0].proxy.SetDown(false)
	w.keepBusy(b)
	until(t, "connected to the leader", func() bool { return b.connectedTo() == "n0" })
}

func TestIdleClientMovesToTheLeaderLater(t *testing.T) {
	scriptedWith(t, Options{}, func(t *testing.T, s *script, b *Backend) {
		s.hellos <- &lockdv1.Hello{ClusterId: "c1", Node: "n1", Leader: "n2", LeaderAddress: "b:1"}
		pass(moveAfterMin - checkInterval)
		require.EqualValues(t, 1, s.links.Load())
		pass(moveAfterMax)
		require.EqualValues(t, 2, s.links.Load())
		require.Equal(t, "b:1", b.responsiveLink().address)
	})
}
