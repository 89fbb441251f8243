package cluster

import (
	"context"
	"net/netip"
	"slices"

	"github.com/lockd-io/lockd/cluster/internal/membership/autopilot"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// ownAddresses says which addresses are this node's own. That a call reaches the node is no
// evidence, because a load balancer might send the next one elsewhere.
func (n *Node) ownAddresses(ctx context.Context, addresses []string) map[string]autopilot.Ownership {
	bound, _ := netip.ParseAddrPort(n.port.Addr().String())
	interfaces, _ := interfaceAddresses() // without them, the advertised address is still its own
	advertised := append(member.Resolve(ctx, n.address), n.address)
	own := make(map[string]autopilot.Ownership)
	for _, address := range addresses {
		for _, resolved := range member.Resolve(ctx, address) {
			if at, err := netip.ParseAddrPort(resolved); err == nil && listensAt(bound, interfaces, at) {
				own[address] = autopilot.Local
			} else if slices.Contains(advertised, resolved) {
				own[address] = max(own[address], autopilot.Advertised)
			}
		}
	}
	return own
}

// listensAt reports whether a socket that is bound to an address accepts connections at another.
func listensAt(bound netip.AddrPort, interfaces []netip.Addr, at netip.AddrPort) bool {
	host := at.Addr().Unmap().WithZone("")
	switch {
	case at.Port() != bound.Port():
		return false
	case bound.Addr().IsUnspecified():
		return host.IsLoopback() || slices.Contains(interfaces, host)
	}
	return host == bound.Addr().WithZone("")
}
