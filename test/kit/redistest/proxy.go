//go:build unix

package redistest

import (
	"bufio"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

// ShardingProxy returns the address of a proxy that sends each command to the shard of its first
// key, or of that key's {TAG}. Predixy does that, but has no package. It supports no subscriptions.
func ShardingProxy(t *testing.T, shards ...*Server) string {
	t.Helper()
	proxy, err := tcpproxy.Listen("127.0.0.1:0", func(c *tcpproxy.Conn) {
		var links []*bufio.ReadWriter
		for _, shard := range shards {
			link, err := net.Dial("tcp", shard.Address)
			if err != nil {
				return
			}
			defer link.Close()
			links = append(links, bufio.NewReadWriter(bufio.NewReader(link), bufio.NewWriter(link)))
		}
		for route(c, links) == nil {
		}
	})
	require.NoError(t, err)
	t.Cleanup(func() { proxy.Close() })
	return proxy.Address()
}

// route forwards one command and its reply.
func route(c *tcpproxy.Conn, links []*bufio.ReadWriter) error {
	command, words, err := readValue(c.FromClient)
	if err != nil {
		return err
	}
	key := ""
	switch name := strings.ToLower(words[0]); {
	case name == "hello" || strings.Contains(name, "subscribe"):
		_, err = fmt.Fprintf(c.Client, "-ERR unknown command '%s'\r\n", name)
		return err
	case strings.HasPrefix(name, "eval") && len(words) > 3:
		key = words[3]
	case len(words) > 1:
		key = words[1]
	}
	_, after, _ := strings.Cut(key, "{")
	if tag, _, found := strings.Cut(after, "}"); found {
		key = tag
	}
	link := links[crc32.ChecksumIEEE([]byte(key))%uint32(len(links))]
	_, _ = link.WriteString(command) // Flush reports the error
	if err := link.Flush(); err != nil {
		return err
	}
	reply, _, err := readValue(link.Reader)
	if err == nil {
		_, err = io.WriteString(c.Client, reply)
	}
	return err
}

// readValue reads one RESP2 value, and returns its bytes and its bulk strings.
func readValue(from *bufio.Reader) (value string, words []string, err error) {
	if value, err = from.ReadString('\n'); err != nil {
		return "", nil, err
	}
	size, _ := strconv.Atoi(strings.TrimSpace(value[1:]))
	switch {
	case value[0] == '$' && size >= 0:
		body := make([]byte, size+len("\r\n"))
		_, err = io.ReadFull(from, body)
		return value + string(body), []string{string(body[:size])}, err
	case value[0] == '*':
		for range size {
			element, some, err := readValue(from)
			if err != nil {
				return "", nil, err
			}
			value += element
			words = append(words, some...)
		}
	}
	return value, words, nil
}
