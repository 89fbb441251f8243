package conformance

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
)

// lineSizeMax bounds a line of the protocol. An inspect of a crowded lock is the longest.
const lineSizeMax = 4 << 20

// A conn is a client's connection to a proxy, and the proxy's connection to a node.
type conn struct {
	net      *network
	endpoint int
	client   net.Conn
	node     net.Conn // set before any message is filtered

	ctx context.Context
	cut context.CancelFunc // closes both sides

	silent  atomic.Bool // nothing is forwarded, not even a close
	lingers atomic.Bool // the node's side outlives the client's

	// Guarded by net.mu.
	secret string // from its open
	opened bool
}

func newConn(n *network, client net.Conn, endpoint int) *conn {
	c := &conn{net: n, endpoint: endpoint, client: client}
	c.ctx, c.cut = context.WithCancel(context.Background())
	context.AfterFunc(c.ctx, func() { client.Close() })
	return c
}

func (c *conn) serve(s state) {
	if s == hung {
		_, _ = io.Copy(io.Discard, c.client)
		return
	}
	defer c.cut()
	requests := bufio.NewReader(c.client)
	head, err := readHead(requests)
	if err != nil {
		return
	}
	if s == old {
		const body = `{"code":"not_found","error":"no such path"}`
		fmt.Fprintf(c.client, "HTTP/1.1 404 Not Found\r\nContent-Type: application/json\r\n"+
			"Content-Length: %d\r\nConnection: close\r\n\r\n%s", len(body), body)
		return
	}
	nodes := c.net.t.suite.Endpoints
	if c.node, err = new(net.Dialer).DialContext(c.ctx, "tcp", nodes[c.endpoint%len(nodes)]); err != nil {
		c.net.t.note(c.net.name, "%v", err)
		return
	}
	context.AfterFunc(c.ctx, func() { c.node.Close() })
	_, _ = io.WriteString(c.node, head) // the read reports a failure
	responses := bufio.NewReader(c.node)
	if head, err = readHead(responses); err != nil {
		return
	}
	_, _ = io.WriteString(c.client, head)
	if status, _, _ := strings.Cut(head, "\r\n"); !strings.Contains(status, " 101 ") {
		c.net.t.note(c.net.name, "< %s", status)
		_, _ = io.Copy(c.client, responses)
		return
	}
	c.net.running.Go(func() {
		c.relay(requests, true)
		if !c.silent.Load() && !c.lingers.Load() {
			c.cut()
		}
	})
	c.relay(responses, false)
	if c.silent.Load() {
		<-c.ctx.Done()
	}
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

// relay forwards one direction until it ends.
func (c *conn) relay(from *bufio.Reader, isRequest bool) {
	var line []byte
	for len(line) < lineSizeMax {
		part, err := from.ReadSlice('\n')
		line = append(line, part...)
		if err == bufio.ErrBufferFull {
			continue
		} else if err != nil {
			return // a broken connection can end in the middle of a line
		}
		m := &message{conn: c, isRequest: isRequest, line: line[:len(line)-1]}
		line = nil
		if f := c.net.observe(m); c.silent.Load() || f != nil && !f(m) {
			m.note("(withheld) ")
		} else {
			m.forward()
		}
	}
}

// reply sends the client a line that the node did not just send.
func (c *conn) reply(format string, args ...any) {
	(&message{conn: c, line: fmt.Appendf(nil, format, args...)}).forward()
}
