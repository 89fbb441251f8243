//go:build unix

package servers

import (
	"io"
	"net"
	"sync/atomic"
	"testing"

	"github.com/lockd-io/lockd/internal/testing/require"
)

// A Route is a round-robin load balancer for a cluster: each connection goes to the next node that
// accepts it.
type Route struct {
	Address string // HOST:PORT
	nodes   []*Node
	next    atomic.Int64
	Cut     atomic.Int64 // connections that ended because their node was killed
}

// RouteTo starts a Route for the duration of the test, beginning with the node at index first.
func RouteTo(t *testing.T, c *Cluster, first int) *Route {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	r := &Route{Address: l.Addr().String(), nodes: c.Nodes}
	r.next.Store(int64(first))
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go r.carry(client)
		}
	}()
	return r
}

func (r *Route) carry(client net.Conn) {
	defer client.Close()
	for range r.nodes {
		n := r.nodes[int(r.next.Add(1)-1)%len(r.nodes)]
		server, err := net.Dial("tcp", n.Address)
		if err != nil {
			continue
		}
		go func() {
			_, _ = io.Copy(server, client)
			_ = server.Close()
		}()
		_, _ = io.Copy(client, server)
		if n.Down.Load() {
			r.Cut.Add(1)
		}
		return
	}
}
