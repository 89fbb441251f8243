package conformance

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

const (
	// messageSizeMax bounds a node's message. An inspect of a crowded lock is the longest.
	messageSizeMax = 16 << 20

	roleHeader    = "Lockd-Role"
	clusterHeader = "Lockd-Cluster"
	membersHeader = "Lockd-Members"
)

// A conn is a client's connection to a proxy, and the proxy's connection to a node.
type conn struct {
	*tcpproxy.Conn
	net        *network
	endpoint   int
	leaderless bool // it was accepted in that state
	// served is how many of the earlier connections lead up to the last one that had opened a
	// session when this one was accepted.
	served int

	held    atomic.Bool // the proxy holds back its handshake, and the client still waits
	silent  atomic.Bool // nothing is forwarded, not even a close
	lingers atomic.Bool // the node's side outlives the client's
	writing sync.Mutex  // keeps a frame that is sent to the client in pieces together

	// Guarded by net.mu.
	secret  string // from its open
	opened  bool
	cluster string         // in the response to its upgrade
	role    string         // the last that the proxy has claimed, if any
	hello   *lockdv1.Hello // the node's latest, if the client speaks gRPC
}

func (c *conn) serve(s state) {
	if s == hung {
		c.hang()
		return
	}
	head, err := readHead(c.FromClient)
	if err != nil || !c.delayHandshake(c.net.disguiseOf(c.endpoint).delay) {
		return
	}
	if s != up && s != leaderless {
		c.refuse(s)
		return
	}
	nodes := c.net.t.suite.Endpoints
	node := cmp.Or(c.net.routeOf(c.endpoint), nodes[c.endpoint%len(nodes)])
	if err := c.Dial(new(net.Dialer), node); err != nil {
		c.net.t.note(c.net.name, "%v", err)
		return
	}
	if strings.HasPrefix(head, "PRI * HTTP/2") { // gRPC, which bypasses the filter
		_, _ = io.WriteString(c.Server, head) // the read reports a failure
		c.relayGRPC()
		return
	}
	if host := headerOf(head, "Host"); !c.net.isHostOf(c.endpoint, host) {
		c.violate("Dial: Host is the endpoint as its user wrote it", "the Host %q", host)
	}
	_, _ = io.WriteString(c.Server, withHeader(head, "Host", node))
	if head, err = readHead(c.FromServer); err != nil {
		return
	}
	if status, _, _ := strings.Cut(head, "\r\n"); !strings.Contains(status, " 101 ") {
		c.net.t.note(c.net.name, "< %s", status)
		_, _ = io.WriteString(c.Client, head)
		c.Relay(func(chunk tcpproxy.Chunk) bool { return !chunk.FromClient })
		return
	}
	_, _ = io.WriteString(c.Client, c.disguise(head))
	requests, responses := stream{conn: c, fromClient: true}, stream{conn: c}
	c.Relay(func(chunk tcpproxy.Chunk) bool {
		switch {
		case chunk.End:
			return c.forwardsEnd(chunk.FromClient)
		case chunk.FromClient:
			requests.receive(chunk.Data)
		default:
			responses.receive(chunk.Data)
		}
		return false // each line is forwarded separately
	})
}

func (c *conn) forwardsEnd(fromClient bool) bool {
	return !c.silent.Load() && (!fromClient || !c.lingers.Load())
}

// refuse responds to the handshake with an HTTP error.
func (c *conn) refuse(s state) {
	status, body := "404 Not Found", `{"code":"not_found","error":"no such path"}`
	switch s {
	case badGateway, noRoute:
		code := http.StatusBadGateway + c.endpoint
		if s == noRoute {
			code = http.StatusNotFound
		}
		fmt.Fprintf(c.Client, "HTTP/1.1 %d Error\r\nContent-Type: text/html\r\nTransfer-Encoding: chunked\r\n\r\n"+
			"6\r\n<html>\r\n", code)
		if code != http.StatusGatewayTimeout {
			fmt.Fprint(c.Client, "0\r\n\r\n")
		}
		_, _ = io.Copy(io.Discard, c.FromClient)
		return
	case forbidden:
		status, body = "403 Forbidden", `{"code":"forbidden","error":"this node has an old policy"}`
	default:
	}
	fmt.Fprintf(c.Client, "HTTP/1.1 %s\r\nContent-Type: application/json\r\n"+
		"Content-Length: %d\r\nConnection: close\r\n\r\n%s", status, len(body), body)
}

// readHead reads an HTTP request or response up to its body.
func readHead(r *bufio.Reader) (head string, err error) {
	for len(head) < http.DefaultMaxHeaderBytes {
		line, err := r.ReadSlice('\n')
		head += string(line)
		if err != nil || strings.TrimSpace(string(line)) == "" {
			return head, err
		}
	}
	return "", bufio.ErrTooLong
}

func headerLine(name string) *regexp.Regexp { return regexp.MustCompile(`(?im)^` + name + `:.*\n`) }

func headerOf(head, name string) string {
	_, value, _ := strings.Cut(headerLine(name).FindString(head), ":")
	return strings.TrimSpace(value)
}

// withHeader sets a header, unless value is empty.
func withHeader(head, name, value string) string {
	if value == "" {
		return head
	}
	return strings.Replace(headerLine(name).ReplaceAllString(head, ""), "\n", "\n"+name+": "+value+"\r\n", 1)
}

// violate fails the case, because the client has sent something that breaks a rule.
func (c *conn) violate(rule, format string, args ...any) {
	c.net.t.end(ending{verdict: verdict.Violated, rule: rule, detail: "the client sent " + fmt.Sprintf(format, args...)})
}

// A stream is one direction of a WebSocket.
type stream struct {
	conn       *conn
	fromClient bool
	data       []byte // an incomplete frame
	text       []byte // an incomplete message
}

// receive handles each frame that data completes.
func (s *stream) receive(data []byte) {
	s.data = append(s.data, data...)
	for f, size := parseFrame(s.data); size > 0; f, size = parseFrame(s.data) {
		s.data = s.data[size:]
		s.handle(f)
	}
	if len(s.data)+len(s.text) > messageSizeMax {
		s.conn.Close()
	}
}

func (s *stream) handle(f frame) {
	c := s.conn
	switch {
	case s.fromClient && !f.masked:
		c.violate("Connect: a client masks every frame", "an unmasked frame")
		c.Close()
	case f.opcode == opText || f.opcode == opContinuation:
		s.text = append(s.text, f.payload...)
		if !f.more {
			c.filterLines(s.text, s.fromClient)
			s.text = nil
		}
	case f.opcode == opPong && string(f.payload) == pingPayload:
		c.net.ponged.Store(true)
	case f.opcode == opClose && c.forwardsEnd(s.fromClient), f.opcode != opClose && !c.silent.Load():
		c.send(f) // the node rejects binary messages and extensions
	}
}

// filterLines forwards or withholds each line of a message.
func (c *conn) filterLines(text []byte, fromClient bool) {
	for line := range bytes.Lines(text) {
		m := &message{conn: c, isRequest: fromClient, line: slices.Clip(bytes.TrimSuffix(line, []byte("\n")))}
		f := c.net.observe(m)
		if m.Event == "members" || m.Event == "role" && c.net.disguiseOf(c.endpoint).role != "" {
			continue
		}
		switch {
		case c.silent.Load() || c.leaderless || f != nil && !f(m):
			m.note("(withheld) ")
		case m.isResponse():
			c.afterLag(m.forward)
		default:
			m.forward()
		}
		if m.Op == "open" {
			c.announceRole()
		}
	}
}

// send sends a masked frame to the node, and any other to the client. The reader of that side sees
// a failure.
func (c *conn) send(f frame) {
	if f.masked {
		_, _ = c.Server.Write(f.bytes())
		return
	}
	c.sendPieces(f.bytes())
}

// sendPieces sends each piece to the client in a TCP segment of its own.
func (c *conn) sendPieces(pieces ...[]byte) {
	c.writing.Lock()
	defer c.writing.Unlock()
	for i, piece := range pieces {
		if i > 0 {
			time.Sleep(5 * time.Millisecond) // or the client would read them all at once
		}
		_, _ = c.Client.Write(piece)
	}
}

// reply sends the client a line that the node did not just send.
func (c *conn) reply(format string, args ...any) {
	(&message{conn: c, line: fmt.Appendf(nil, format, args...)}).forward()
}
