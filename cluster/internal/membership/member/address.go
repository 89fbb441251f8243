package member

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/lockd-io/lockd/transport"
)

// ValidID returns an error if id is not a valid node ID. The character set is small so that an ID
// looks the same in a flag, a URL, a log line and a metric.
func ValidID(id string) error {
	if id == "" {
		return errors.New("required")
	}
	if len(id) > transport.MemberSizeMax {
		return fmt.Errorf("%d bytes, at most %d are allowed", len(id), transport.MemberSizeMax)
	}
	for _, r := range id {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '.', r == '_', r == '-':
		default:
			return fmt.Errorf("%q: only letters, digits, '.', '_' and '-' are allowed", id)
		}
	}
	return nil
}

// A purpose is what an address is used for.
type purpose uint8

const (
	_          purpose = iota
	Listenable         // port 0 and unspecified hosts are allowed
	Dialable           // must name a specific host and port
)

// ValidAddress returns an error if address is not a valid HOST:PORT for the given purpose.
func ValidAddress(address string, p purpose) error {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return errors.New("not HOST:PORT")
	}
	if len(address) > transport.MemberSizeMax {
		return fmt.Errorf("%d bytes, at most %d are allowed", len(address), transport.MemberSizeMax)
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return fmt.Errorf("port %q is not a number in 0..65535", port)
	}
	if p == Listenable {
		return nil
	}
	if number == 0 {
		return errors.New("port 0 cannot be dialed")
	}
	if Unspecified(address) {
		return fmt.Errorf("%q is a wildcard address; name one host", host)
	}
	return nil
}

// Unspecified reports whether the host in address is a wildcard, such as 0.0.0.0.
func Unspecified(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}

// resolvedMax limits how many of a DNS name's addresses are used. It far exceeds the size of any
// cluster.
const resolvedMax = 16

// resolveTimeout limits one DNS lookup.
const resolveTimeout = 3 * time.Second

// Resolve resolves a HOST:PORT to all its addresses. It does not cache, because several nodes can
// share a name, and nodes move. An IP address, or a name that does not resolve, is returned
// unchanged.
func Resolve(ctx context.Context, address string) []string {
	host, port, err := net.SplitHostPort(address)
	if err != nil || net.ParseIP(host) != nil {
		return []string{address}
	}
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	hosts, err := net.DefaultResolver.LookupHost(ctx, host)
	if err != nil || len(hosts) == 0 {
		return []string{address}
	}
	return withPort(hosts, port)
}

func withPort(hosts []string, port string) (all []string) {
	for _, host := range hosts[:min(len(hosts), resolvedMax)] {
		all = append(all, net.JoinHostPort(host, port))
	}
	return all
}

// ResolveAll resolves each HOST:PORT to all its addresses, however many. If a name does not
// resolve, it returns the addresses of the others with an error, which IsNoSuchName only if every
// lookup was answered.
func ResolveAll(ctx context.Context, r *net.Resolver, names []string) (all []string, failure error) {
	found, errs := make([][]string, len(names)), make([]error, len(names))
	var lookups sync.WaitGroup
	for i, name := range names {
		lookups.Go(func() { // one that hangs must not use up the others' time
			host, port, _ := net.SplitHostPort(name) // already validated
			var hosts []string
			hosts, errs[i] = lookUp(ctx, r, host)
			for _, host := range hosts {
				found[i] = append(found[i], net.JoinHostPort(host, port))
			}
		})
	}
	lookups.Wait()
	for i, err := range errs {
		all = append(all, found[i]...)
		if failure == nil || err != nil && IsNoSuchName(failure) {
			failure = err
		}
	}
	return all, failure
}

// lookUp verifies "no such name". Go's resolver also reports that for a short name if the server
// has failed for the search domain in which the name exists. StrictErrors reveals that, but for the
// first lookup it would let any broken search domain hide a name in a later one.
func lookUp(ctx context.Context, r *net.Resolver, host string) ([]string, error) {
	hosts, err := r.LookupHost(ctx, host)
	if !IsNoSuchName(err) {
		return hosts, err
	}
	strict := net.Resolver{PreferGo: r.PreferGo, Dial: r.Dial, StrictErrors: true}
	return strict.LookupHost(ctx, host)
}

// IsNoSuchName reports whether an error is DNS's answer that a name has no address, rather than a
// failure to get an answer.
func IsNoSuchName(err error) bool {
	dns, is := errors.AsType[*net.DNSError](err)
	return is && dns.IsNotFound
}
