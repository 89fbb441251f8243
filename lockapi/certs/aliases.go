package certs

import (
	"crypto/tls"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/lockd-io/lockd/internal/pki"
)

// aliasesMax bounds the certificates that a node remembers, at less than 1 KiB each. Clients
// usually know a node under a few names.
const aliasesMax = 256

// aliases certifies a fleet's node under whichever host a client has dialed. An ordinary TLS client
// then checks what callAnyNode does: that its peer is some node of the fleet.
//
// # Safety
//
// Invariant: a handshake makes the node sign at most one certificate, and the node remembers at
// most aliasesMax.
//
// A stranger chooses only one well-formed host name in that certificate, which is of no use without
// the node's own key. The signature is part of the handshake's turn at the port's gate, which
// limits the CPU time of handshakes and divides it among addresses.
//
// Strangers cannot flush what clients need, because each new name replaces a random one. It takes
// them aliasesMax handshakes, on average, to cost all clients of one name a single signature.
type aliases struct {
	ca    *pki.CA
	own   *tls.Certificate // all aliases share its key
	fixed []string         // the hosts in every alias

	mu     sync.Mutex // guards the fields below; never held while signing
	byHost map[string]*tls.Certificate
	hosts  []string // the keys of byHost
}

// newAliases returns the aliases of a node's certificate. A client that dials an IP address does
// not say which, so each alias includes the translated addresses, and loopback for tunnels.
func newAliases(ca *pki.CA, own *tls.Certificate, translated []netip.Addr) *aliases {
	a := &aliases{
		ca: ca, own: own, fixed: []string{"localhost", "127.0.0.1", "::1"}, byHost: make(map[string]*tls.Certificate),
	}
	for _, address := range translated {
		a.fixed = append(a.fixed, plain(address))
	}
	return a
}

// present returns the alias for a client's handshake.
func (a *aliases) present(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	host := dialedHost(hello)
	a.mu.Lock()
	alias := a.byHost[host]
	a.mu.Unlock()
	if alias != nil {
		return alias, nil
	}
	hosts := a.fixed
	if !slices.Contains(hosts, host) {
		hosts = append([]string{host}, hosts...)
	}
	der, err := a.ca.Alias(a.own.Leaf, hosts)
	if err != nil {
		return nil, err
	}
	alias = &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: a.own.PrivateKey}
	a.remember(host, alias)
	return alias, nil
}

func (a *aliases) remember(host string, alias *tls.Certificate) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.byHost[host] != nil: // another handshake was faster
	//fault:strangers-grow-the-aliases true
	case len(a.hosts) < aliasesMax:
		a.hosts = append(a.hosts, host)
	default:
		i := rand.IntN(len(a.hosts))
		delete(a.byHost, a.hosts[i])
		a.hosts[i] = host
	}
	a.byHost[host] = alias
}

// dialedHost returns the name that a client asks for if it is valid, and otherwise the address at
// which the client has reached this node.
func dialedHost(hello *tls.ClientHelloInfo) string {
	name := strings.ToLower(hello.ServerName)
	if address, err := netip.ParseAddr(name); err == nil { // not standard, but some clients send it
		return plain(address)
	}
	//fault:any-server-name-is-signed true
	if pki.IsHostName(name) {
		return name
	}
	if local, err := netip.ParseAddrPort(hello.Conn.LocalAddr().String()); err == nil {
		return plain(local.Addr())
	}
	return "localhost"
}

// plain formats an address as a certificate can carry it.
func plain(address netip.Addr) string { return address.Unmap().WithZone("").String() }
