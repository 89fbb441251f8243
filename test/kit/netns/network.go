package netns

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

const (
	hostsMax      = 254  // the hosts share a /24 subnet
	packetSizeMax = 1500 // the MTU of a TUN device
	queueLength   = 4096 // packets in flight between two hosts; a full queue pushes back on the sender
)

// A Network connects hosts through TUN devices, and forwards every packet itself. That is slower
// than a bridge, but it can delay the packets of open connections without kernel modules.
type Network struct {
	Hosts []*Host

	running sync.WaitGroup

	mu    sync.Mutex      // guards the fields below; never held across I/O
	rules []*Rule         // replaced, never modified
	open  map[flow]uint32 // TCP connections, once per direction, with the sender's last ACK number

	// Only a loopback network has these.
	proxies []*tcpproxy.Proxy
	relayed map[*relay]struct{}
}

// A Packet is what a Rule knows about an IP packet.
type Packet struct {
	From, To *Host
	Port     uint16 // the destination, for TCP and UDP; 0 on a loopback network
	TCP      bool
	Payload  int // the bytes of data in a TCP segment
}

// An Action is a Rule's decision about a packet. The zero value forwards it immediately.
type Action struct {
	Drop   bool
	Reset  bool          // drop it, and reset its TCP connection at both ends
	Reject bool          // drop it, and reset only its sender's end, as a firewall does
	Delay  time.Duration // packets from one host to another stay in order
}

// A Rule decides what happens to each packet between two hosts. It must be safe for concurrent use.
type Rule func(Packet) Action

// NewNetwork creates count hosts, with the addresses 10.78.0.1 and up. They can reach only each
// other. The caller must call Close.
func NewNetwork(count int) (*Network, error) { return NewSubnet([3]byte{10, 78, 0}, count) }

// NewSubnet is NewNetwork with the first three bytes of the addresses.
func NewSubnet(subnet [3]byte, count int) (*Network, error) {
	if err := Supported(); err != nil {
		return nil, err
	}
	if count > hostsMax {
		return nil, fmt.Errorf("%d hosts: at most %d are possible", count, hostsMax)
	}
	n := &Network{open: map[flow]uint32{}}
	for i := range count {
		h, err := newHost(netip.AddrFrom4([4]byte{subnet[0], subnet[1], subnet[2], byte(i + 1)}))
		if err != nil {
			return nil, errors.Join(fmt.Errorf("create a network namespace: %w", err), n.Close())
		}
		n.Hosts = append(n.Hosts, h)
	}
	for _, h := range n.Hosts {
		n.running.Go(func() { n.receive(h) })
	}
	return n, nil
}

// Close kills the hosts' processes and removes the hosts.
func (n *Network) Close() (err error) {
	n.closeProxies()
	for _, h := range n.Hosts {
		if h.namespace == nil {
			continue
		}
		h.Kill()
		err = errors.Join(err, h.device.Close(), h.namespace.Close())
	}
	n.running.Wait()
	return err
}

// AddRule applies a rule until remove is called. The actions of several rules add up.
func (n *Network) AddRule(rule Rule) (remove func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rules = append(slices.Clone(n.rules), &rule)
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.rules = slices.DeleteFunc(slices.Clone(n.rules), func(r *Rule) bool { return r == &rule })
	}
}

func decide(rules []*Rule, p Packet) (sum Action) {
	for _, rule := range rules {
		action := (*rule)(p)
		sum.Drop = sum.Drop || action.Drop
		sum.Reset = sum.Reset || action.Reset
		sum.Reject = sum.Reject || action.Reject
		sum.Delay += action.Delay
	}
	return sum
}

// Reset resets all of a host's TCP connections to other hosts, at both ends, even idle ones.
func (n *Network) Reset(h *Host) {
	for _, r := range n.relaysOf(h) {
		r.Reset()
	}
	n.reset(func(f flow) bool { return f.from.Addr() == h.Address || f.to.Addr() == h.Address })
}

// reset sends an RST to the sender of each selected flow. A sender ignores it if it has received
// data since its last ACK. Its next segment then reaches the other end, which resets it.
func (n *Network) reset(selected func(flow) bool) {
	var packets [][]byte
	n.mu.Lock()
	for f, ack := range n.open {
		if selected(f) {
			packets = append(packets, resetPacket(f.reverse(), ack, 0, flagRST))
			delete(n.open, f)
		}
	}
	n.mu.Unlock()
	for _, p := range packets {
		_, _ = n.host(destination(p)).device.Write(p) // fails only after Close
	}
}

// host returns the host with an address, or nil.
func (n *Network) host(address netip.Addr) *Host {
	if i := slices.IndexFunc(n.Hosts, func(h *Host) bool { return h.Address == address }); i >= 0 {
		return n.Hosts[i]
	}
	return nil
}

// receive applies the rules to everything that a host sends, until its device is closed.
func (n *Network) receive(from *Host) {
	// With a single queue, a packet to a distant host would hold up those to a near one.
	outboxes := map[*Host]*outbox{}
	closed := make(chan struct{})
	defer close(closed)
	buffer := make([]byte, packetSizeMax)
	for {
		size, err := from.device.Read(buffer)
		if err != nil {
			return
		}
		packet := buffer[:size]
		to := n.host(destination(packet))
		if to == nil {
			continue
		}
		s, isTCP := parseSegment(packet)
		rules := n.track(s, isTCP)
		p := Packet{From: from, To: to, Port: destinationPort(packet), TCP: isTCP, Payload: s.payload}
		action := decide(rules, p)
		switch {
		case action.Drop:
		case action.Reset:
			n.reset(func(f flow) bool { return f == s.flow || f == s.flow.reverse() })
		case action.Reject:
			if isTCP && s.flags&flagRST == 0 {
				_, _ = from.device.Write(s.rejection()) // fails only after Close
			}
		default:
			if outboxes[to] == nil {
				outboxes[to] = &outbox{to: to.device, closed: closed, queue: make(chan delivery, queueLength)}
				n.running.Go(outboxes[to].deliver)
			}
			outboxes[to].send(packet, action.Delay)
		}
	}
}

// track updates the table of connections, and returns the current rules.
func (n *Network) track(s segment, isTCP bool) []*Rule {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case !isTCP:
	case s.flags&flagRST != 0:
		delete(n.open, s.flow)
		delete(n.open, s.flow.reverse())
	case s.flags&flagACK != 0:
		n.open[s.flow] = s.ack
	}
	return n.rules
}

// An outbox delivers the packets from one host to another, in order.
type outbox struct {
	to      *os.File
	closed  <-chan struct{} // the packets in flight are then lost
	queue   chan delivery
	pending atomic.Int32 // packets that were queued and are not yet written
}

type delivery struct {
	packet []byte
	due    time.Time
}

// send does not keep packet. It bypasses an empty queue, which saves a goroutine switch per packet.
func (o *outbox) send(packet []byte, delay time.Duration) {
	if delay == 0 && o.pending.Load() == 0 {
		_, _ = o.to.Write(packet) // a network may lose packets
		return
	}
	o.pending.Add(1)
	o.queue <- delivery{slices.Clone(packet), time.Now().Add(delay)}
}

func (o *outbox) deliver() {
	for {
		var d delivery
		select {
		case d = <-o.queue:
		case <-o.closed:
			return
		}
		select {
		case <-time.After(time.Until(d.due)):
		case <-o.closed:
			return
		}
		_, _ = o.to.Write(d.packet) // a network may lose packets
		o.pending.Add(-1)
	}
}
