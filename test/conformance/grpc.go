package conformance

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

// The proxies read just enough HTTP/2 (RFC 9113, section 4.1) to find a node's messages in a
// connection's first call, which is the session stream. They can then disguise its role, and tell
// responses from pongs. They read no command and no result.
const (
	http2HeaderSize = 9
	http2PayloadMax = 16 << 10
	http2Data       = 0x0
	firstCall       = 1 // its stream ID
	grpcPrefixSize  = 5 // a flag for compression, and the length
)

// A grpcStream is what a node sends to a gRPC client.
type grpcStream struct {
	conn    *conn
	data    []byte // an incomplete HTTP/2 frame
	message []byte // an incomplete gRPC message
}

func (c *conn) relayGRPC() {
	responses := grpcStream{conn: c}
	c.Relay(func(chunk tcpproxy.Chunk) bool {
		if c.silent.Load() {
			return false
		}
		if chunk.FromClient || chunk.End {
			return true
		}
		responses.receive(chunk.Data)
		return false
	})
}

// receive handles each HTTP/2 frame that data completes.
func (s *grpcStream) receive(data []byte) {
	s.data = append(s.data, data...)
	for len(s.data) >= http2HeaderSize {
		size := http2HeaderSize + int(binary.BigEndian.Uint32(s.data)>>8)
		if len(s.data) < size {
			return
		}
		f := s.data[:size]
		s.data = s.data[size:]
		hideAddresses(f, s.conn.net.t.suite.Endpoints)
		if f[3] == http2Data && binary.BigEndian.Uint32(f[5:]) == firstCall {
			s.receivePayload(f[http2HeaderSize:])
		} else {
			s.conn.sendPieces(f)
		}
	}
}

// receivePayload handles each gRPC message that payload completes.
func (s *grpcStream) receivePayload(payload []byte) {
	s.message = append(s.message, payload...)
	for len(s.message) >= grpcPrefixSize {
		size := grpcPrefixSize + int(binary.BigEndian.Uint32(s.message[1:]))
		if len(s.message) < size {
			return
		}
		s.conn.forwardGRPC(s.message[grpcPrefixSize:size])
		s.message = s.message[size:]
	}
}

func (c *conn) forwardGRPC(message []byte) {
	var f lockdv1.ServerFrame
	if proto.Unmarshal(message, &f) != nil { // of another call
		c.sendGRPC(message)
		return
	}
	isResponse := len(f.GetOutcomes()) > 0 || len(f.GetRefused()) > 0
	c.net.mu.Lock()
	c.opened = c.opened || isResponse
	if f.GetHello() != nil {
		c.hello, c.role = f.GetHello(), c.claimedRole()
		message = c.withHello(&f)
	}
	c.net.mu.Unlock()
	if !isResponse {
		c.sendGRPC(message)
	} else if !c.leaderless {
		c.afterLag(func() { c.sendGRPC(message) })
	}
}

// withHello encodes f with a Hello that has the connection's disguise. The caller holds net.mu.
func (c *conn) withHello(f *lockdv1.ServerFrame) []byte {
	h := proto.CloneOf(c.hello)
	if c.role != "" {
		leader := slices.IndexFunc(c.net.disguises[:], func(d disguise) bool { return d.role == "leader" })
		if c.role == "leader" {
			leader = c.endpoint
		}
		h.Node, h.Leader = fmt.Sprint("proxy", c.endpoint+1), fmt.Sprint("proxy", leader+1)
		h.LeaderAddress, h.Addresses, h.Spare = "", nil, c.role == "spare"
		h.Draining = c.role == "draining" || h.GetSpare()
		if c.role == "leaderless" {
			h.Leader = ""
		} else if leader >= 0 {
			h.LeaderAddress = c.net.proxies[leader].Address()
		}
	}
	if c.net.members != nil {
		h.Addresses = c.net.members
	}
	h.ClusterId = cmp.Or(c.net.disguises[c.endpoint].cluster, h.GetClusterId())
	f.Hello = h
	message, _ := proto.Marshal(f) // its strings are valid UTF-8
	return message
}

// sendGRPC sends the client one message of its first call.
func (c *conn) sendGRPC(message []byte) {
	prefix := binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message)))
	var frames []byte
	for payload := range slices.Chunk(slices.Concat(prefix, message), http2PayloadMax) {
		frames = binary.BigEndian.AppendUint32(frames, uint32(len(payload))<<8|http2Data)
		frames = append(frames, 0) // no flags
		frames = binary.BigEndian.AppendUint32(frames, firstCall)
		frames = append(frames, payload...)
	}
	c.sendPieces(frames)
}

// hideAddresses changes the ports of the nodes' addresses to 1, without changing any length. A gRPC
// client learns these addresses, and would use them to get around the proxies.
func hideAddresses(data []byte, nodes []string) {
	for _, node := range nodes {
		port := strings.LastIndex(node, ":") + 1
		unused := fmt.Appendf(nil, "%s%0*d", node[:port], len(node)-port, 1)
		copy(data, bytes.ReplaceAll(data, []byte(node), unused))
	}
}
