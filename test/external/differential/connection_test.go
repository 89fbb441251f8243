//go:build external

package differential

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// replyTimeout ends a test whose server hangs.
const replyTimeout = 2 * time.Minute

// The first bytes of the types that have items, and of those that have a length in bytes.
const (
	aggregates = "*~%>"
	blobs      = "$=!"
)

// A command is a name and its arguments.
type command []string

// String returns the command as redis-cli reads it.
func (c command) String() string {
	words := make([]string, len(c))
	for i, word := range c {
		words[i] = word
		if quoted := strconv.QuoteToASCII(word); word == "" || strings.ContainsAny(word, " '") || len(quoted) > len(word)+2 {
			words[i] = quoted
		}
	}
	return strings.Join(words, " ")
}

// A connection speaks RESP without a client library, which would hide the types of replies.
type connection struct {
	net.Conn
	t        *testing.T
	from     *bufio.Reader
	protocol int
}

// dial connects with RESP2 or RESP3.
func dial(t *testing.T, address string, protocol int) *connection {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	require.NoError(t, err)
	c := &connection{Conn: conn, t: t, from: bufio.NewReader(conn), protocol: protocol}
	hello := c.ask(command{"HELLO", strconv.Itoa(protocol)})[0]
	require.False(t, hello.isError(), "HELLO: %v", hello)
	return c
}

// ask sends commands together, and returns their replies.
func (c *connection) ask(commands ...command) []value {
	c.t.Helper()
	if len(commands) == 0 {
		return nil
	}
	var request []byte
	for _, words := range commands {
		request = fmt.Appendf(request, "*%d\r\n", len(words))
		for _, word := range words {
			request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(word), word)
		}
	}
	require.NoError(c.t, c.SetDeadline(time.Now().Add(replyTimeout)))
	_, err := c.Write(request)
	replies := make([]value, len(commands))
	for i := 0; i < len(replies) && err == nil; i++ {
		replies[i], err = c.read()
	}
	require.NoError(c.t, err, "%v: %v", c.RemoteAddr(), commands)
	return replies
}

// receive waits for a value that is not a reply.
func (c *connection) receive() value {
	c.t.Helper()
	require.NoError(c.t, c.SetDeadline(time.Now().Add(replyTimeout)))
	v, err := c.read()
	require.NoError(c.t, err, "%v: waiting for a message", c.RemoteAddr())
	return v
}

// read reads one value. It sorts sets and maps.
func (c *connection) read() (value, error) {
	line, err := c.from.ReadString('\n')
	if err != nil {
		return value{}, err
	}
	v := value{kind: line[0], text: strings.TrimSuffix(line[1:], "\r\n")}
	if strings.IndexByte(aggregates+blobs, v.kind) < 0 {
		return v, nil
	}
	size, err := strconv.Atoi(v.text)
	v.text, v.null = "", size < 0
	if err != nil || v.null {
		return v, err
	}
	if strings.IndexByte(blobs, v.kind) >= 0 {
		body := make([]byte, size+len("\r\n"))
		_, err = io.ReadFull(c.from, body)
		v.text = string(body[:size])
		return v, err
	}
	width := 1
	if v.kind == '%' {
		width = 2
	}
	v.items = make([]value, size*width)
	for i := range v.items {
		if v.items[i], err = c.read(); err != nil {
			return v, err
		}
	}
	if v.kind == '%' || v.kind == '~' {
		v = v.unordered(width)
	}
	return v, nil
}
