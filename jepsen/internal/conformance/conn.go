package conformance

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/lockd-io/lockd/internal/harness/tcpproxy"
)

// lineSizeMax bounds a line of the protocol. An inspect of a crowded lock is the longest.
const lineSizeMax = 4 << 20

// A conn is a client's connection to a proxy, and the proxy's connection to a node.
type conn struct {
	*tcpproxy.Conn
	net      *network
	endpoint int

	silent  atomic.Bool // nothing is forwarded, not even a close
	lingers atomic.Bool // the node's side outlives the client's

	// Guarded by net.mu.
	secret string // from its open
	opened bool
}

func (c *conn) serve(s state) {
	if s == hung {
		_, _ = io.Copy(io.Discard, c.FromClient)
		<-c.Context().Done()
		return
	}
	head, err := readHead(c.FromClient)
	if err != nil {
		return
	}
	if s == notFound {
		const body = `{"code":"not_found","error":"no such path"}`
		fmt.Fprintf(c.Client, "HTTP/1.1 404 Not Found\r\nContent-Type: application/json\r\n"+
			"Content-Length: %d\r\nConnection: close\r\n\r\n%s", len(body), body)
		return
	}
	nodes := c.net.t.suite.Endpoints
	if err := c.Dial(new(net.Dialer), nodes[c.endpoint%len(nodes)]); err != nil {
		c.net.t.note(c.net.name, "%v", err)
		return
	}
	_, _ = io.WriteString(c.Server, head)        // the read reports a failure
	if strings.HasPrefix(head, "PRI * HTTP/2") { // gRPC, for which only the endpoint's state applies
		c.Relay(func(tcpproxy.Chunk) bool { return !c.silent.Load() })
		return
	}
	if head, err = readHead(c.FromServer); err != nil {
		return
	}
	_, _ = io.WriteString(c.Client, head)
	if status, _, _ := strings.Cut(head, "\r\n"); !strings.Contains(status, " 101 ") {
		c.net.t.note(c.net.name, "< %s", status)
		c.Relay(func(chunk tcpproxy.Chunk) bool { return !chunk.FromClient })
		return
	}
	var request, response []byte // incomplete lines
	c.Relay(func(chunk tcpproxy.Chunk) bool {
		switch {
		case chunk.End:
			return !c.silent.Load() && (!chunk.FromClient || !c.lingers.Load())
		case chunk.FromClient:
			request = c.filterLines(request, chunk)
		default:
			response = c.filterLines(response, chunk)
		}
		return false // each message is forwarded separately
	})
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

// filterLines continues an incomplete line with a chunk, and forwards or withholds each line that
// is now complete. It returns the new incomplete line.
func (c *conn) filterLines(line []byte, chunk tcpproxy.Chunk) []byte {
	for part := range bytes.Lines(chunk.Data) {
		line = append(line, part...)
		if line[len(line)-1] != '\n' {
			break
		}
		m := &message{conn: c, isRequest: chunk.FromClient, line: line[:len(line)-1]}
		line = nil
		if f := c.net.observe(m); c.silent.Load() || f != nil && !f(m) {
			m.note("(withheld) ")
		} else {
			m.forward()
		}
	}
	if len(line) >= lineSizeMax {
		c.Close()
	}
	return line
}

// reply sends the client a line that the node did not just send.
func (c *conn) reply(format string, args ...any) {
	(&message{conn: c, line: fmt.Appendf(nil, format, args...)}).forward()
}
