package remote

import (
	"context"
	"net"
	"slices"
)

// resolve returns an endpoint's addresses. Several nodes may share a name, and each must be dialed
// in case another is down. The name is resolved every time, because nodes move. If it has only one
// address or does not resolve, resolve returns the endpoint itself and leaves any error to Dial.
func (b *Backend) resolve(ctx context.Context, endpoint string) []string {
	host, port, err := net.SplitHostPort(endpoint)
	if err != nil || net.ParseIP(host) != nil || b.options.lookup == nil {
		return []string{endpoint}
	}
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	hosts, err := b.options.lookup(ctx, host)
	if err != nil || len(hosts) < 2 {
		b.book.setAddresses(endpoint, []string{endpoint})
		return []string{endpoint}
	}
	slices.Sort(hosts)
	hosts = slices.Compact(hosts)
	var all []string
	for _, host := range hosts[:min(len(hosts), resolvedMax)] {
		all = append(all, net.JoinHostPort(host, port))
	}
	b.book.setAddresses(endpoint, all)
	return all
}
