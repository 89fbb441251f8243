package gossip

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// oldNameTimeout is how long a DNS name might still resolve to a node's previous address: two
// chained DNS caches of 30 s each, as in Kubernetes.
const oldNameTimeout = time.Minute

// ownAddress returns the IP address of this node's host, to which other nodes will gossip for this
// node's lifetime. It returns nil if ctx is done first.
//
// A node that has moved can resolve its own name too early: n1 restarts elsewhere while its name
// still resolves to the old address, and other nodes would look for it there until it stops, and
// might find n2 instead. So an address that this host does not have is accepted only after a
// timeout, when it presumably belongs to a router in front of this host.
func (g *Gossip) ownAddress(ctx context.Context, host string) net.IP {
	if ip := net.ParseIP(host); ip != nil {
		return ip
	}
	for began := time.Now(); ; {
		ips, err := lookupIP(ctx, host)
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

// isLocal reports whether ip belongs to this host.
func isLocal(ip net.IP) bool {
	own, _ := net.InterfaceAddrs()
	return ip.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
		network, is := a.(*net.IPNet)
		return is && network.IP.Equal(ip)
	})
}

func lookupIP(ctx context.Context, host string) ([]net.IP, error) {
	ctx, cancel := context.WithTimeout(ctx, gossipTimeout)
	defer cancel()
	return net.DefaultResolver.LookupIP(ctx, "ip", host)
}
