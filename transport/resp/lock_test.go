package resp

import (
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
)

// Programs express "forever" as a huge TTL. An overflow would expire the lock that the client has
// just extended. A TTL of a few years is kept unchanged.
func TestVeryLongTimes(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		for _, line := range []string{
			"set k v nx px 18446744073710", "set k v xx ex 9999999999", "expire k 9999999999", "pexpire k 9223372036855",
			"pexpireat k 999999999999999", "expireat k 99999999999",
		} {
			if got := c.ask(line); got != "+OK" && got != ":1" {
				t.Errorf("%s: got %s; want success", line, got)
			}
			c.want("ttl k", ":4604256000") // 146 years
		}
		if got := c.ask("expire k 99999999") + c.ask("ttl k"); got != ":1:99999999" {
			t.Errorf("got %v; want %v", got, ":1:99999999")
		}
	})
}

// A client that half-closes after its last command still reads the reply.
func TestHalfClosed(t *testing.T) {
	b := newStalling()
	defer b.Close()
	s, address := serveBackend(t, b, options{})
	c := dial(t, address)
	c.send("SET a 1 NX\r\n")
	<-b.arrived
	require.NoError(t, c.Conn.(*net.TCPConn).CloseWrite())
	kit.WaitFor(t, "the server to notice", func() bool {
		c := onlyConn(s)
		return c != nil && c.isBroken()
	})
	close(b.release)
	told, held := c.readReply(), dial(t, address).ask("EXISTS a")
	if told != "+OK" || held != ":1" {
		t.Errorf("the reply is %s, and EXISTS returns %s", told, held)
	}
}

// simple-redis-mutex's fencing token is higher than every earlier holder's, whichever connection it
// uses, and whether or not earlier holders requested theirs.
func TestCounter(t *testing.T) {
	address := startServer(t, options{})
	one, two := dial(t, address), dial(t, address)
	counter := func(c *testClient) int {
		t.Helper()
		n, err := strconv.Atoi(strings.TrimPrefix(c.ask("incr counter"), ":"))
		require.NoError(t, err)
		return n
	}
	one.ask("set a v nx") // and never asks
	two.ask("set b v nx")
	first := counter(two)
	two.ask("del b")
	two.ask("set b w nx")
	if second := counter(one); second <= first {
		t.Errorf("the second holder has %d, the first had %d", second, first)
	}
}

// A lateBackend simulates a paused node: every command that it reads has expired.
type lateBackend struct{ *mem.Backend }

func (lateBackend) Expiry() api.Instant { return 1 }

// An expired command does not execute, and the client gets an error.
func TestLateCommand(t *testing.T) {
	b := newBackend(t)
	_, now := serveBackend(t, b, options{})
	_, late := serveBackend(t, lateBackend{b}, options{})
	in, out := dial(t, now), dial(t, late)
	in.ask("set k v nx px 60000")
	for _, command := range []string{"del k", "delex k ifeq v", "pexpire k 1", "set k w px 60000",
		"set free v nx px 60000"} {
		if got := out.ask(command); !strings.Contains(got, "TRYAGAIN") {
			t.Errorf("%s: got %s; want a text with %q", command, got, "TRYAGAIN")
		}
	}
	if got := in.ask("get k") + " " + in.ask("get free"); got != `"v" null` {
		t.Errorf("k and free are %s", got)
	}
}
