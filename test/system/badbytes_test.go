//go:build root

package system

import (
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// sendBytes sends bytes to an address and returns how the connection ends.
func sendBytes(address string, b []byte) func(*testing.T) (string, string) {
	return func(t *testing.T) (string, string) {
		t.Helper()
		return exchange(t, address, b, false)
	}
}

// sendBytesAndClose is like sendBytes, but then half-closes the connection.
func sendBytesAndClose(address string, b []byte) func(*testing.T) (string, string) {
	return func(t *testing.T) (string, string) {
		t.Helper()
		return exchange(t, address, b, true)
	}
}

func exchange(t *testing.T, address string, b []byte, closes bool) (string, string) {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	require.NoError(t, err)
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(waitTimeout))
	_, _ = conn.Write(b) // the node might have closed the connection
	if closes {
		_ = conn.(*net.TCPConn).CloseWrite()
	}
	answer, err := io.ReadAll(conn)
	if timeout, ok := err.(net.Error); ok && timeout.Timeout() {
		return "open", "the node keeps waiting"
	}
	if len(answer) == 0 {
		return "closed", "without a response"
	}
	return "closed", readable(answer)
}

// readable returns a human-readable form of a response.
func readable(answer []byte) string {
	text := string(answer)
	switch {
	case text == "\x15\x03\x01\x00\x02\x02\x46":
		return "TLS alert: protocol version"
	case strings.HasPrefix(text, "HTTP/1.1 "):
		head, body, _ := strings.Cut(text, "\r\n\r\n")
		line, _, _ := strings.Cut(head, "\r\n")
		return line + ": " + body
	case len(answer) > 9 && answer[3] == 4:
		return "HTTP/2 SETTINGS, and the end"
	}
	return text
}

// badBytes sends bytes that no lockd client would. The node closes the connection, with an
// explanation for HTTP clients and none for unknown protocols.
func badBytes(t *testing.T, c *cluster) []refusal {
	n := c.leader()
	noise := make([]byte, 1<<20)
	_, _ = rand.Read(noise)
	copy(noise, "\xff\xff") // no protocol's first byte, and too long for the size of a handshake's message
	const (
		preface  = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
		settings = "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
		request  = "POST /v1/sessions HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nConnection: close\r\n"
		silent   = "without a response"
	)
	return []refusal{
		{"random bytes", sendBytes(n.Address, noise), "closed", silent},
		{"nothing", sendBytesAndClose(n.Address, nil), "closed", silent},
		{"TLS on a plaintext port", sendBytes(n.Address, []byte("\x16\x03\x01\x00\x05hello")), "closed", "protocol version"},
		{"a Redis command about data", sendBytesAndClose(n.Address, []byte("*3\r\n$5\r\nPFADD\r\n$1\r\na\r\n$1\r\nb\r\n")),
			"closed", "lockd supports only lock commands"},
		{"a Redis command without its arguments", sendBytesAndClose(n.Address, []byte("*1\r\n$3\r\nSET\r\n")), "closed",
			"wrong number of arguments"},
		{"a Redis command of a gigabyte", sendBytes(n.Address, []byte("*1\r\n$1000000000\r\n")), "closed",
			"invalid bulk length"},
		{"Redis arrays in an array", sendBytes(n.Address, []byte("*1\r\n*1\r\n$4\r\nPING\r\n")), "closed", "expected '$'"},
		{"half a Redis command", sendBytesAndClose(n.Address, []byte("*2\r\n$3\r\nDEL")), "closed", silent},
		{"a Redis command in an HTTP body",
			sendBytes(n.Address, []byte(request+"Content-Length: 14\r\n\r\n*1\r\n$4\r\nPING\r\n")), "closed", "400 Bad Request"},
		{"malformed HTTP/1", sendBytes(n.Address, []byte("GET / HTTP/9\r\n\r\n")), "closed", "400 Bad Request"},
		{"truncated HTTP/1", sendBytesAndClose(n.Address, []byte("GET /v1/sta")), "closed", "400 Bad Request"},
		{"HTTP/1 and random bytes", sendBytes(n.Address, append([]byte("GET "), noise...)), "closed", "HTTP/1.1 4"},
		{"malformed JSON", sendBytes(n.Address, []byte(request+"Content-Length: 4\r\n\r\n{\"a\"")), "closed",
			`400 Bad Request: {"error":"invalid body`},
		{"a long HTTP header", sendBytes(n.Address,
			[]byte("GET / HTTP/1.1\r\nHost: x\r\nA: "+strings.Repeat("a", 1<<20)+"\r\n\r\n")), "closed", "431"},
		{"a long HTTP body",
			sendBytes(n.Address, []byte(request+"Content-Length: 1000000\r\n\r\n"+strings.Repeat("a", 1_000_000))), "closed",
			`413 Request Entity Too Large: {"error":`},
		{"HTTP/2 with a frame of 16 MiB", sendBytes(n.Address, []byte(preface+"\xff\xff\xff\x00\x00\x00\x00\x00\x01")),
			"closed", "SETTINGS"},
		{"HTTP/2 that ends in a frame", sendBytesAndClose(n.Address, []byte(preface+settings+"\x00\x10\x00\x01\x04")),
			"closed", "SETTINGS"},
		{"HTTP/2 and random bytes", sendBytes(n.Address, append([]byte(preface), noise...)), "closed", "SETTINGS"},
		{"a node's stream and random bytes", sendBytes(n.Address, append([]byte("LKD1F"), noise...)), "closed", silent},
		{"a node's stream that ends", sendBytesAndClose(n.Address, []byte("LKD1R\x00\x04abc")), "closed", silent},
		{"a node's stream of an unknown kind", sendBytes(n.Address, []byte("LKD1X")), "closed", silent},
		{"a node with another key", c.rejectedNode("another cluster's, 0123456789"), "not admitted",
			"give both nodes the same key"},
		{"a node without a key", c.rejectedNode(""), "not admitted", "give both nodes the same key"},
	}
}

// rejectedNode starts a node that tries to join with a different key, or none.
func (c *cluster) rejectedNode(key string) func(*testing.T) (string, string) {
	return func(t *testing.T) (string, string) {
		args := []string{"serve", "--node-id", "rejected", "--data-dir", t.TempDir(), "--log-level", "info",
			"--listen", porttest.Address(t), "--join", c.endpoints()}
		if key != "" {
			file := filepath.Join(t.TempDir(), "secret")
			writeFile(t, file, key)
			args = append(args, "--cluster-key-file", file)
		}
		p := start(t, exec.Command(binary, args...))
		line := awaitLine(t, p, "not a member yet", "the peer has a different cluster key")
		s := statusOf(t, c.endpoints())
		if len(s.Nodes) != 3 {
			t.Errorf("the cluster has now %+v", s.Nodes)
		}
		p.Kill()
		return "not admitted", line[strings.Index(line, "status="):]
	}
}

// awaitLine waits for a log line that contains both strings, and returns it.
func awaitLine(t *testing.T, p *process, one, two string) (found string) {
	t.Helper()
	kit.WaitFor(t, fmt.Sprintf("the log says %q and %q", one, two), func() bool {
		for line := range strings.Lines(p.Stderr.String()) {
			if strings.Contains(line, one) && strings.Contains(line, two) {
				found = line
			}
		}
		return found != ""
	})
	return found
}
