package gossip

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// oldNameTimeout is how long a name may still lead to the address that a node had before it moved: as long as two name
// servers, one behind the other, keep an answer for half a minute each, as those of Kubernetes do.
const oldNameTimeout = time.Minute

// ownAddress returns the IP address of this node's host, to which others will send their gossip as long as it lives. It
// returns nil if ctx ends first.
//
// A node that has moved finds its own name too soon: n1 starts again elsewhere, its name still leads to the old address,
// and others would look for it there until it stops, and may find n2 instead. So an address that this machine does not
// have only counts after a while. Then it is that of a router before this machine.
func (g *Gossip) ownAddress(ctx context.Context, host string) net.IP {
	if ip := net.ParseIP(host); ip != nil {
		return ip
	}
	for began := time.Now(); ; {
		ips, err := lookUp(ctx, host)
		if i := slices.IndexFunc(ips, isLocal); i >= 0 {
			return ips[i]
		}
		if len(ips) > 0 && time.Since(began) > oldNameTimeout {
			return ips[0]
		}
		if err != nil {
			g.log.logOnce(slog.LevelInfo, "no gossip yet", err)
		}
		if !wait.For(ctx, nil, aloneInterval) {
			return nil
		}
	}
}

// isLocal tells whether this machine has an address.
func isLocal(ip net.IP) bool {
	own, _ := net.InterfaceAddrs()
	return ip.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
		network, is := a.(*net.IPNet)
		return is && network.IP.Equal(ip)
	})
}

func lookUp(ctx context.Context, host string) ([]net.IP, error) {
	ctx, cancel := context.WithTimeout(ctx, gossipTimeout)
	defer cancel()
	return net.DefaultResolver.LookupIP(ctx, "ip", host)
}
