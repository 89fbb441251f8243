package dnscache

import (
	"context"
	"errors"
	"net"
)

// System is the Lookup of the host's resolver.
func System(ctx context.Context, host string) ([]string, error) {
	return LookUpIn(ctx, net.DefaultResolver, host)
}

// LookUpIn is System with another resolver.
//
// It verifies "no such name". Go's resolver also reports that for a short name if the server
// has failed for the search domain in which the name exists. StrictErrors reveals that, but for the
// first lookup it would let any broken search domain hide a name in a later one.
func LookUpIn(ctx context.Context, r *net.Resolver, host string) (hosts []string, _ error) {
	ips, err := r.LookupIPAddr(ctx, host) // unlike LookupHost, it returns as soon as ctx is canceled
	if IsNoSuchName(err) {
		strict := net.Resolver{PreferGo: r.PreferGo, Dial: r.Dial, StrictErrors: true}
		ips, err = strict.LookupIPAddr(ctx, host)
	}
	for _, ip := range ips {
		hosts = append(hosts, ip.String())
	}
	return hosts, err
}

// IsNoSuchName reports whether an error is DNS's answer that a name has no address, rather than a
// failure to get an answer.
func IsNoSuchName(err error) bool {
	dns, is := errors.AsType[*net.DNSError](err)
	return is && dns.IsNotFound
}
