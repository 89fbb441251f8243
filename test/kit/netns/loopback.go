package netns

import (
	"bufio"
	"net/netip"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

// retransmitAfter is Linux's shortest retransmission timeout.
const retransmitAfter = 200 * time.Millisecond

// NewLoopback returns a network that needs no privileges. Its hosts all have the address 127.0.0.1,
// and its rules apply only to connections through Proxy. The hosts own no processes: of their
// methods, only Command works. The caller must call Close.
func NewLoopback(count int) *Network {
	n := &Network{relayed: map[*relay]struct{}{}}
	for range count {
		n.Hosts = append(n.Hosts, &Host{Address: netip.AddrFrom4([4]byte{127, 0, 0, 1})})
	}
	return n
}

// A Route leads to a server on a loopback network.
type Route struct {
	To     *Host
	Public string // the address that all hosts dial
	Server string // the address on which the server listens
	// Caller returns the host that a connection comes from. It must only peek.
	Caller func(*bufio.Reader) *Host
}

// Proxy relays a route's connections, and applies the rules to each chunk as if it were a packet.
// A stream cannot skip bytes, so a dropped chunk is retransmitted until it passes. Unlike between
// namespaces, a dial succeeds during a partition, and Reject resets both ends.
//
// After stop, the address refuses connections, like that of a process that has exited. Chunks that
// are in flight still arrive.
func (n *Network) Proxy(route Route) (stop func(), err error) {
	proxy, err := tcpproxy.Listen(route.Public, func(c *tcpproxy.Conn) {
		r := &relay{Conn: c, network: n, from: route.Caller(c.FromClient), to: route.To}
		r.run(route.Server)
	})
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.proxies = append(n.proxies, proxy)
	return proxy.StopListening, nil
}

// A relay is one connection through a proxy.
type relay struct {
	*tcpproxy.Conn
	network  *Network
	from, to *Host
}

func (r *relay) run(server string) {
	if r.from == r.to { // such packets never leave a host
		r.Forward(server, nil)
		return
	}
	defer r.register()()
	// The empty chunks stand for TCP's handshake, without which a server sees no connection.
	if r.carry(tcpproxy.Chunk{FromClient: true}) && r.carry(tcpproxy.Chunk{}) {
		r.Forward(server, r.carry)
	}
}

func (r *relay) register() (remove func()) {
	n := r.network
	n.mu.Lock()
	defer n.mu.Unlock()
	n.relayed[r] = struct{}{}
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.relayed, r)
	}
}

// carry waits until the rules let a chunk arrive. It returns false if the connection ends first.
func (r *relay) carry(chunk tcpproxy.Chunk) bool {
	p := Packet{From: r.from, To: r.to, TCP: true, Payload: len(chunk.Data)}
	if !chunk.FromClient {
		p.From, p.To = p.To, p.From
	}
	for r.Context().Err() == nil {
		switch action := decide(r.network.currentRules(), p); {
		case action.Drop:
			wait.For(r.Context(), nil, retransmitAfter)
		case action.Reset, action.Reject:
			r.Reset()
		default:
			return action.Delay == 0 || wait.For(r.Context(), nil, action.Delay)
		}
	}
	return false
}

func (n *Network) currentRules() []*Rule {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.rules
}

// relaysOf returns a host's connections through proxies.
func (n *Network) relaysOf(h *Host) (relays []*relay) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for r := range n.relayed {
		if r.from == h || r.to == h {
			relays = append(relays, r)
		}
	}
	return relays
}

func (n *Network) closeProxies() {
	n.mu.Lock()
	proxies := n.proxies
	n.mu.Unlock()
	for _, p := range proxies {
		p.Close()
	}
}
