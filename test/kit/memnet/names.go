package memnet

import (
	"context"
	"net"
	"net/netip"
	"time"
)

// names is a network's DNS. Network.mu guards it.
type names struct {
	hosts map[string][]string          // IP addresses, by name
	slow  map[netip.Addr]time.Duration // by the host that asks
}

// Name makes a name resolve to these hosts, instead of any earlier ones.
func (n *Network) Name(name string, hosts ...Host) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.names.hosts == nil {
		n.names.hosts = make(map[string][]string)
	}
	n.names.hosts[name] = nil
	for _, h := range hosts {
		n.names.hosts[name] = append(n.names.hosts[name], h.ip.String())
	}
}

// SlowLookups makes each lookup that a host begins take d, until Heal. Otherwise they take no time.
func (n *Network) SlowLookups(h Host, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.names.slow == nil {
		n.names.slow = make(map[netip.Addr]time.Duration)
	}
	n.names.slow[h.ip] = d
}

// Lookup returns the IP addresses of a name. An IP address resolves to itself, and immediately.
func (h Host) Lookup(ctx context.Context, name string) ([]string, error) {
	if _, err := netip.ParseAddr(name); err == nil {
		return []string{name}, nil
	}
	n := h.network
	n.mu.Lock()
	delay := n.names.slow[h.ip]
	n.mu.Unlock()
	select {
	case <-time.After(delay):
	case <-ctx.Done():
		return nil, &net.DNSError{Name: name, Err: ctx.Err().Error(), UnwrapErr: ctx.Err(), IsTimeout: true}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.names.hosts[name]) == 0 {
		return nil, &net.DNSError{Name: name, Err: "no such host", IsNotFound: true}
	}
	return append([]string(nil), n.names.hosts[name]...), nil
}

// resolve returns the first address of a HOST:PORT.
func (h Host) resolve(ctx context.Context, address string) (netip.AddrPort, error) {
	name, port, err := net.SplitHostPort(address)
	if err != nil {
		return netip.AddrPort{}, err
	}
	ips, err := h.Lookup(ctx, name)
	if err != nil {
		return netip.AddrPort{}, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	return netip.ParseAddrPort(net.JoinHostPort(ips[0], port))
}
