package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/membership/autopilot"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// A guess is an advertised address that SetDefaults has chosen. A new replica is often not listed
// yet, and on a host with two networks the guess can be on the wrong one. Copies of a Config share
// it, so that the node can leave the correction for its next start.
type guess struct {
	address    string
	confirmed  atomic.Bool // discovery has listed it
	correction atomic.Pointer[string]
}

// chooseAdvertise guesses a missing Advertise, or corrects an earlier guess, once.
func (c *Config) chooseAdvertise(ctx context.Context) error {
	if g := c.defaults.guess; g != nil && g.address == c.Advertise && g.correction.Load() != nil {
		c.Advertise = *g.correction.Load()
	}
	if c.Advertise != "" || !member.Unspecified(c.bound()) {
		return nil
	}
	host, err := c.ownHost(ctx)
	if err != nil {
		return err
	}
	_, port, _ := net.SplitHostPort(c.bound())
	c.Advertise = net.JoinHostPort(host.String(), port)
	c.defaults.guess = &guess{address: c.Advertise}
	return nil
}

// correctGuess restarts the node if discovery first lists it at another address than its guess. It
// cannot have formed a cluster yet, because that needs the listing. A member keeps an address at
// which other voters have reached it, or discovery could take a vote.
func (n pilotedNode) correctGuess(listed []string) {
	g := n.cfg.defaults.guess
	if g == nil || g.address != n.address || g.confirmed.Load() || len(listed) == 0 || n.leaving.Load() {
		return
	}
	if slices.Contains(listed, n.address) {
		//fault:listed-guess-is-corrected skip
		g.confirmed.Store(true)
		return
	}
	at, isMember := n.members.Member(n.cfg.ID)
	unreached := at.Address != n.address || n.members.OnlyVoter() // which commits any address by itself
	//fault:guess-stays false
	if !n.identity.ClusterID().Known() || isMember && unreached {
		g.correction.Store(&listed[0])
		n.fail(fmt.Errorf("%w: discovery lists it at %s, not at %s", ErrRetired, listed[0], n.address))
	}
}

// recordGuess lets the next start on a DataDir repeat a guess. A default directory always has the
// address.
func (n *Node) recordGuess() error {
	record := n.identity.Record()
	if n.cfg.defaults.guess == nil || record.Address == n.address {
		return nil
	}
	record.Address = n.address
	return n.identity.Save(record)
}

// ownHost returns the address at which other nodes most likely reach this host.
func (c *Config) ownHost(ctx context.Context) (netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, guessTimeout)
	defer cancel()
	own, err := interfaceAddresses()
	if err != nil {
		return netip.Addr{}, err
	}
	record, _ := datadir.ReadIdentity(c.DataDir) // Open reports any damage
	last, _ := netip.ParseAddrPort(record.Address)
	if record.Cluster.Known() && slices.Contains(own, last.Addr()) { // it needs no DNS to resume
		return last.Addr(), nil
	}
	listed, _ := c.discover(ctx) // a new replica is often not listed yet
	var others []netip.AddrPort
	for _, address := range listed {
		if at, err := netip.ParseAddrPort(address); err == nil {
			others = append(others, at)
		}
	}
	for _, at := range others {
		if slices.Contains(own, at.Addr()) {
			return at.Addr(), nil
		}
	}
	for _, at := range others {
		if conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(at)); err == nil { // sends nothing
			source, err := netip.ParseAddrPort(conn.LocalAddr().String())
			return source.Addr(), errors.Join(err, conn.Close())
		}
	}
	if i := slices.IndexFunc(own, netip.Addr.IsGlobalUnicast); i >= 0 {
		return own[i], nil
	}
	return netip.Addr{}, errors.New("this host has only loopback addresses")
}

// interfaceAddresses returns this host's addresses, IPv4 first.
func interfaceAddresses() (own []netip.Addr, err error) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		own, err = addressesWithoutNetlink(err)
	}
	for _, a := range all {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			own = append(own, prefix.Addr())
		}
	}
	slices.SortStableFunc(own, func(a, b netip.Addr) int { return cmp.Compare(a.BitLen(), b.BitLen()) })
	return own, err
}

// ownAddresses says which addresses are this node's own. That a call reaches the node is no
// evidence, because a load balancer might send the next one elsewhere.
func (n pilotedNode) ownAddresses(ctx context.Context, addresses []string) map[string]autopilot.Ownership {
	bound, _ := netip.ParseAddrPort(n.port.Addr().String())
	interfaces, _ := interfaceAddresses()                   // without them, the advertised address is still its own
	advertised, _ := n.port.Names().Resolve(ctx, n.address) // a failed lookup proves nothing
	advertised = append(advertised, n.address)
	own := make(map[string]autopilot.Ownership)
	var local []string
	for _, address := range addresses {
		all, _ := n.port.Names().Resolve(ctx, address)
		for _, resolved := range all {
			if at, err := netip.ParseAddrPort(resolved); err == nil && listensAt(bound, interfaces, at) {
				own[address] = autopilot.Local
				// /etc/hosts can map the host's own name to a loopback address.
				if !at.Addr().IsLoopback() || resolved == address && slices.Contains(interfaces, at.Addr()) {
					local = append(local, resolved)
				}
			} else if slices.Contains(advertised, resolved) {
				own[address] = max(own[address], autopilot.Advertised)
			}
		}
	}
	n.correctGuess(local)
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
