package usage

import (
	"cmp"
	"net"
	"net/netip"
)

// loopback stands for all clients on the node's own host, since "localhost" can be 127.0.0.1 or
// ::1.
const loopback = "127.0.0.1"

// AddressOf returns the address that identifies a client. An IPv6 host can use any address in its
// /64, so the whole network counts as one.
func AddressOf(from net.Addr) string {
	if from == nil {
		return "unknown address"
	}
	at, err := netip.ParseAddrPort(from.String())
	ip := at.Addr().Unmap().WithZone("")
	switch {
	case err != nil: // a pipe or a Unix socket, which might be unnamed
		return cmp.Or(from.Network(), "unknown network")
	case ip.IsLoopback():
		return loopback
	case ip.Is4():
		return ip.String()
	default:
		return netip.PrefixFrom(ip, 64).Masked().String()
	}
}
