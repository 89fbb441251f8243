//go:build linux

package scheduledjobs

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// A nameServer implements the feature "hosts" for Go's resolver.
type nameServer struct {
	hosts atomic.Pointer[clientdriver.Request]
}

// install makes it the name server of this process.
func (s *nameServer) install(r clientdriver.Request) error {
	s.hosts.Store(&r)
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	go func() { _ = dns.ActivateAndServe(nil, conn, s) }() // until the process exits
	net.DefaultResolver.PreferGo = true
	net.DefaultResolver.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp", conn.LocalAddr().String())
	}
	return nil
}

// ServeDNS implements dns.Handler.
func (s *nameServer) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	r, question := s.hosts.Load(), query.Question[0]
	addresses, known := r.Hosts[strings.TrimSuffix(question.Name, ".")]
	reply := new(dns.Msg).SetReply(query)
	reply.Authoritative = true
	if len(addresses) == 0 {
		reply.Rcode = dns.RcodeNameError
	}
	if known && question.Qtype == dns.TypeA {
		time.Sleep(time.Duration(r.LookupMillis) * time.Millisecond)
		header := dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}
		for _, address := range addresses {
			reply.Answer = append(reply.Answer, &dns.A{Hdr: header, A: net.ParseIP(address)})
		}
	}
	_ = w.WriteMsg(reply) // the resolver might have given up
}
