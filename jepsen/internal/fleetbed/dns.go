package fleetbed

import (
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/lockd-io/lockd/internal/harness/netns"
)

// A DNSFault changes how the name server responds. The zero value is no fault.
type DNSFault struct {
	Stale bool          // it keeps the addresses that it had when the fault began
	Empty bool          // the name does not exist
	Delay time.Duration // before each response
}

// A nameServer resolves every name to the addresses of the running replicas.
type nameServer struct {
	conn    net.PacketConn
	stopped chan struct{}

	mu     sync.Mutex // guards the fields below; never held across I/O
	listed []netip.Addr
	frozen []netip.Addr
	fault  DNSFault
}

func startNameServer(host *netns.Host) (*nameServer, error) {
	s := &nameServer{stopped: make(chan struct{})}
	err := host.Enter(func() (err error) {
		s.conn, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(host.Address, 53)))
		return err
	})
	if err != nil {
		return nil, err
	}
	go func() {
		defer close(s.stopped)
		_ = dns.ActivateAndServe(nil, s.conn, s) // fails when the socket is closed
	}()
	return s, nil
}

func (s *nameServer) close() error {
	err := s.conn.Close()
	<-s.stopped
	return err
}

func (s *nameServer) list(address netip.Addr, listed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listed = slices.DeleteFunc(slices.Clone(s.listed), func(a netip.Addr) bool { return a == address })
	if listed {
		s.listed = append(s.listed, address)
	}
}

// SetDNS replaces the name server's fault.
func (f *Fleet) SetDNS(fault DNSFault) {
	f.names.mu.Lock()
	defer f.names.mu.Unlock()
	f.names.fault, f.names.frozen = fault, f.names.listed
}

// ServeDNS implements dns.Handler.
func (s *nameServer) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	s.mu.Lock()
	listed, fault := s.listed, s.fault
	if fault.Stale {
		listed = s.frozen
	}
	s.mu.Unlock()
	reply := new(dns.Msg).SetReply(query)
	reply.Authoritative, reply.Compress = true, true
	switch question := query.Question[0]; { // the server rejects queries without one
	case fault.Empty || len(listed) == 0:
		reply.Rcode = dns.RcodeNameError
	case question.Qtype == dns.TypeA:
		header := dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}
		for _, address := range listed {
			reply.Answer = append(reply.Answer, &dns.A{Hdr: header, A: address.AsSlice()})
		}
	}
	time.Sleep(fault.Delay)
	_ = w.WriteMsg(reply) // a network may lose packets
}
