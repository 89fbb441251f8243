// Package dnstest provides a DNS server whose answers a test decides.
package dnstest

import (
	"context"
	"net"
	"strings"

	"github.com/miekg/dns"
)

// A Lookup returns the IPv4 addresses of a name, which has no trailing dot. A name without any does
// not exist (NXDOMAIN), and an error is a server failure (SERVFAIL). Calls are concurrent, and
// delay the response by blocking.
//
// A resolver also asks for other types of records. Then typeA is false, and the response says only
// whether the name exists.
type Lookup func(name string, typeA bool) (addresses []string, err error)

// A Server responds to queries over UDP. Its records have a TTL of zero.
type Server struct {
	conn    net.PacketConn
	lookup  Lookup
	stopped chan struct{}
}

// Listen starts a server at HOST:PORT, in the caller's network namespace.
func Listen(address string, lookup Lookup) (*Server, error) {
	conn, err := net.ListenPacket("udp4", address)
	if err != nil {
		return nil, err
	}
	s := &Server{conn: conn, lookup: lookup, stopped: make(chan struct{})}
	go func() {
		defer close(s.stopped)
		_ = dns.ActivateAndServe(nil, conn, dns.HandlerFunc(s.respond)) // fails when the socket is closed
	}()
	return s, nil
}

// Address returns the server's HOST:PORT.
func (s *Server) Address() string { return s.conn.LocalAddr().String() }

// Resolver returns a resolver that queries only this server.
func (s *Server) Resolver() *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp", s.Address())
	}}
}

// Close stops the server, and waits for the lookups in flight.
func (s *Server) Close() error {
	err := s.conn.Close()
	<-s.stopped
	return err
}

func (s *Server) respond(w dns.ResponseWriter, query *dns.Msg) {
	question := query.Question[0] // the library rejects queries without one
	typeA := question.Qtype == dns.TypeA
	addresses, err := s.lookup(strings.TrimSuffix(question.Name, "."), typeA)
	reply := new(dns.Msg).SetReply(query)
	reply.Authoritative = true
	reply.RecursionAvailable = true
	reply.Compress = true // so that a large fleet fits in one packet
	switch {
	case err != nil:
		reply.Rcode = dns.RcodeServerFailure
	case len(addresses) == 0:
		reply.Rcode = dns.RcodeNameError
	case typeA:
		header := dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}
		for _, address := range addresses {
			reply.Answer = append(reply.Answer, &dns.A{Hdr: header, A: net.ParseIP(address)})
		}
	}
	_ = w.WriteMsg(reply) // the resolver might have given up
}
