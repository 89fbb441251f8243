package member

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/dnscache"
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

// ResolveAll looks up each HOST:PORT, and returns all its addresses, however many. If a name does
// not resolve, it returns the addresses of the others with an error, which is
// dnscache.IsNoSuchName only if every lookup was answered.
func ResolveAll(ctx context.Context, lookup dnscache.Lookup, names []string) (all []string, failure error) {
	found, errs := make([][]string, len(names)), make([]error, len(names))
	var lookups sync.WaitGroup
	for i, name := range names {
		lookups.Go(func() { // one that hangs must not use up the others' time
			host, port, _ := net.SplitHostPort(name) // already validated
			var hosts []string
			hosts, errs[i] = lookup(ctx, host)
			for _, host := range hosts {
				found[i] = append(found[i], net.JoinHostPort(host, port))
			}
		})
	}
	lookups.Wait()
	for i, err := range errs {
		all = append(all, found[i]...)
		if failure == nil || err != nil && dnscache.IsNoSuchName(failure) {
			failure = err
		}
	}
	return all, failure
}

// QueryTimeout returns the shortest wait in which a running node responds on a new stream, however
// distant it is. That takes five round trips, and this allows for seven.
func QueryTimeout(heartbeatTimeout time.Duration) time.Duration {
	return max(time.Second, heartbeatTimeout*7/5)
}
