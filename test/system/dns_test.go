//go:build root

package system

import (
	"bytes"
	"net"
	"strings"
	"sync"

	"github.com/stretchr/testify/require"
)

// A nameServer is a DNS server for a settable map of names to IPv4 addresses.
type nameServer struct {
	mu    sync.Mutex // guards the field below
	names map[string]string
}

func (s *nameServer) set(names map[string]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.names = names
}

// serveNames starts a DNS server on a host, and makes all hosts use it.
func (w *network) serveNames(host int, search string) *nameServer {
	w.t.Helper()
	s := new(nameServer)
	conn := w.listenUDP(host, w.address(host)+":53")
	w.t.Cleanup(func() { _ = conn.Close() })
	go func() {
		query := make([]byte, 512)
		for {
			n, from, err := conn.ReadFrom(query)
			if err != nil {
				return
			}
			_, _ = conn.WriteTo(s.answer(query[:n]), from)
		}
	}()
	w.etcFiles("resolv.conf", "nameserver "+w.address(host)+"\nsearch "+search+"\noptions ndots:5\n")
	return s
}

// answer returns the response to a single-question query, as Go's resolver sends it (RFC 1035,
// section 4).
func (s *nameServer) answer(query []byte) []byte {
	const header, typeA, nxDomain = 12, 1, 3
	end := header + bytes.IndexByte(query[header:], 0) + 1 // of the name
	var labels []string
	for at := header; at < end-1; at += 1 + int(query[at]) {
		labels = append(labels, string(query[at+1:at+1+int(query[at])]))
	}
	s.mu.Lock()
	address, known := s.names[strings.Join(labels, ".")]
	s.mu.Unlock()
	response := append([]byte{query[0], query[1], 0x85, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, query[header:end+4]...)
	switch {
	case !known:
		response[3] |= nxDomain
	case query[end] == 0 && query[end+1] == typeA:
		response[7] = 1 // one record: a pointer to the name, A, IN, TTL 0
		response = append(response, 0xc0, header, 0, typeA, 0, 1, 0, 0, 0, 0, 0, 4)
		response = append(response, net.ParseIP(address).To4()...)
	}
	return response
}

// listenUDP opens a socket in the namespace of a host.
func (w *network) listenUDP(host int, address string) (conn net.PacketConn) {
	w.t.Helper()
	require.NoError(w.t, w.host(host).Enter(func() (err error) {
		conn, err = net.ListenPacket("udp4", address)
		return err
	}))
	return conn
}
