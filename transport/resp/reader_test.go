package resp

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func readerOf(text string) reader {
	return reader{from: bufio.NewReaderSize(strings.NewReader(text), bufferSize), args: argsMax, size: commandSizeMax}
}

// encode writes a command as clients do.
func encode(words []string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(words))
	for _, word := range words {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(word), word)
	}
	return b.String()
}

func TestReader(t *testing.T) {
	long := strings.Repeat("x", bufferSize)
	for _, c := range []struct {
		in   string
		want string // the arguments, or the error
	}{
		{"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n", `["GET" "k"]`},
		{"*2\r\n$3\r\nGET\r\n$0\r\n\r\n", `["GET" ""]`},
		{"*1\n$4\nPING\n", `["PING"]`},
		{"*0\r\n*-1\r\n\r\n  \r\nPING\r\n", `["PING"]`},
		{"set k 'a b' \"\\x00\\n\"\r\n", `["set" "k" "a b" "\x00\n"]`},
		{"*1025\r\n", "Protocol error: invalid multibulk length"},
		{"*99999999999999999999\r\n", "Protocol error: invalid multibulk length"},
		{"*x\r\n", "Protocol error: invalid multibulk length"},
		{"*1\r\n*1\r\n", "Protocol error: expected '$', got '*'"},
		{"*1\r\n$-1\r\n", "Protocol error: invalid bulk length"},
		{"*1\r\n$536870912\r\n", "Protocol error: invalid bulk length"},
		{"*2\r\n$262143\r\n" + strings.Repeat("x", 262143) + "\r\n$2\r\n", "Protocol error: invalid bulk length"},
		{"*1\r\n$1\r\nab\r\n", "Protocol error: a bulk string is longer than announced"},
		{"*1\r\n$262144\r\nab", "EOF"},
		{"get 'k\r\n", "Protocol error: unbalanced quotes in request"},
		{"get \"k\r\n", "Protocol error: unbalanced quotes in request"},
		{"get \"k\"x\r\n", "Protocol error: unbalanced quotes in request"},
		{"get " + long + "\r\n", "Protocol error: too big inline request"},
		{"POST / HTTP/1.1\r\n", errForbidden.Error()},
		{"host: localhost\r\n", errForbidden.Error()},
		{"DEL /lock HTTP/1.1\r\n", errForbidden.Error()},
		{"PING", "EOF"},
	} {
		r := readerOf(c.in)
		words, err := r.next()
		got := fmt.Sprintf("%q", words)
		if err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("%.40q: %s, want %s", c.in, got, c.want)
		}
	}
}

// Any input yields an error or arguments within the limits, which survive a round trip.
func FuzzReader(f *testing.F) {
	for _, seed := range []string{
		"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n*1\r\n$4\r\nPING\r\n", "set k 'a' \"b\"\r\nping\r\n", "*1\r\n$5\r\nabc\r\n",
		"*-5\r\n*2\r\n",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, in string) {
		r := readerOf(in)
		for {
			words, err := r.next()
			if err != nil {
				wrong := protocolError("")
				if !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, errForbidden) &&
					!errors.As(err, &wrong) {
					t.Fatalf("got %v; want the end of input, or a protocol error", err)
				}
				return
			}
			size := 0
			for _, word := range words {
				size += len(word)
			}
			if len(words) == 0 || len(words) > argsMax || size > commandSizeMax {
				t.Fatalf("%d words of %d bytes", len(words), size)
			}
			again := readerOf(encode(words))
			if back, err := again.next(); err != nil || !slices.Equal(back, words) {
				t.Fatalf("%q is read again as %q, %v", words, back, err)
			}
		}
	})
}

// Redis accepts both commands, so a client can send them on the connection that renews its locks.
func TestCommandAboveALimitFailsAlone(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		for _, command := range [][]string{
			{"SET", "k", strings.Repeat("x", commandSizeMax), "NX"},
			append([]string{"DEL"}, slices.Repeat([]string{"k"}, argsMax)...),
		} {
			c.send(encode(command))
			assert.Contains(t, c.readReply(), "LOCKD the command exceeds")
			c.want("EXISTS k", ":0")
		}
	})
}
