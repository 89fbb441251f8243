package cluster

import (
	"encoding/hex"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
)

// addressesWithoutNetlink reads this host's addresses from /proc, after Go's way to list them has
// failed with denied. That needs a netlink socket, which hardened systemd units often forbid.
// Unlike /proc/net, these files are visible under ProcSubset=pid.
func addressesWithoutNetlink(denied error) ([]netip.Addr, error) {
	routes, err := os.ReadFile("/proc/thread-self/net/fib_trie")
	if err != nil {
		return nil, fmt.Errorf("cannot list this host's addresses (under systemd, add AF_NETLINK to "+
			"RestrictAddressFamilies): %w", denied)
	}
	interfaces, _ := os.ReadFile("/proc/thread-self/net/if_inet6") // missing without IPv6
	return append(localRoutes(string(routes)), interfacesIPv6(string(interfaces))...), nil
}

// localRoutes returns the addresses in fib_trie that have a local route of their own. A leaf is a
// line such as "|-- 10.0.0.1", followed by one line for each of its routes.
func localRoutes(trie string) (own []netip.Addr) {
	var leaf netip.Addr
	for line := range strings.Lines(trie) {
		line = strings.TrimSpace(line)
		if text, isLeaf := strings.CutPrefix(line, "|-- "); isLeaf {
			leaf, _ = netip.ParseAddr(text)
		} else if line == "/32 host LOCAL" && leaf.IsValid() && !slices.Contains(own, leaf) {
			own = append(own, leaf)
		}
	}
	return own
}

// interfacesIPv6 returns the addresses in if_inet6, each of which begins a line.
func interfacesIPv6(table string) (own []netip.Addr) {
	for line := range strings.Lines(table) {
		digits, _, _ := strings.Cut(line, " ")
		raw, _ := hex.DecodeString(digits) // a bad line has the wrong length
		if address, ok := netip.AddrFromSlice(raw); ok {
			own = append(own, address)
		}
	}
	return own
}
