//go:build unix

package servers

import (
	"net"
	"sync/atomic"
	"testing"

	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

// A Route is a round-robin load balancer for a cluster: each connection goes to the next node that
// accepts it.
type Route struct {
	Address string // HOST:PORT
	nodes   []*launcher.Node
	next    atomic.Int64
	Cut     atomic.Int64 // connections that ended because their node was killed
}

// RouteTo starts a Route for the duration of the test, beginning with the node at index first.
func RouteTo(t *testing.T, c *Cluster, first int) *Route {
	t.Helper()
	r := &Route{nodes: c.Nodes}
	r.next.Store(int64(first))
	r.Address = Proxy(t, r.carry).Address()
	return r
}

func (r *Route) carry(c *tcpproxy.Conn) {
	for range r.nodes {
		n := r.nodes[int(r.next.Add(1)-1)%len(r.nodes)]
		if c.Dial(new(net.Dialer), n.Address) != nil {
			continue
		}
		serving := n.Latest()
		c.Relay(nil)
		if serving.Killed() {
			r.Cut.Add(1)
		}
		return
	}
}
