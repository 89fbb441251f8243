package member

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/transport"
)

// ValidID returns what is wrong with a node id, or nil. Only few characters are allowed, so that an
// id looks the same in a flag, a URL, a log line and a metric.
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
	Dialable           // it must name one host and one port
)

// ValidAddress returns what is wrong with a HOST:PORT, or nil.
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
		return errors.New("port 0 cannot be dialled")
	}
	if Unspecified(address) {
		return fmt.Errorf("%q stands for all addresses; name one host", host)
	}
	return nil
}

// Unspecified tells whether the host of an address stands for all addresses of a machine, as
// 0.0.0.0 does.
func Unspecified(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}

// PortAbove returns address with the next higher port, where the gossip of a node is.
func PortAbove(address string) (string, bool) { return portBeside(address, 1) }

// PortBelow returns address with the next lower port.
func PortBelow(address string) (string, bool) { return portBeside(address, -1) }

func portBeside(address string, by int) (string, bool) {
	host, port, err := net.SplitHostPort(address)
	number, wrong := strconv.Atoi(port)
	beside := number + by
	return net.JoinHostPort(host, strconv.Itoa(beside)), err == nil && wrong == nil && number > 0 && beside > 0 && beside <= math.MaxUint16
}

// resolvedMax bounds how many addresses of a DNS name are used. It is far above the size of any
// cluster.
const resolvedMax = 16

// resolveTimeout bounds one DNS lookup.
const resolveTimeout = 3 * time.Second

// Resolve returns all addresses of a DNS name with a port. It looks them up each time, because
// several nodes may share a name, and nodes move. If address has an IP, or cannot be resolved, it
// is returned as it is.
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
	return eachOf(hosts, port)
}

func eachOf(hosts []string, port string) (all []string) {
	for _, host := range hosts[:min(len(hosts), resolvedMax)] {
		all = append(all, net.JoinHostPort(host, port))
	}
	return all
}
