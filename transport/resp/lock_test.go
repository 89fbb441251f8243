package resp

import (
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/serving/service"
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

// No write ends or changes a manual hold or a Terraform lock, even with its value and all rights.
//
//fault:redis-ends-manual-hold
func TestManualHoldsAreReadOnly(t *testing.T) {
	s, address := serveWith(t, newBackend(t), service.Options{}, options{})
	anna := s.service.Authorizer.Caller("gRPC", nil, nil)
	hold := admin.HoldRequest{Name: "hold", By: admin.Person{Who: "anna", Key: "k"}, Life: api.Hour}
	held, _, err := s.service.Hold(t.Context(), anna, hold)
	require.NoError(t, err)
	require.True(t, held)
	locked, err := s.service.LockState(t.Context(), anna, "state", "1", `{"ID":"1"}`, 0)
	require.NoError(t, err)
	require.Equal(t, api.StatusOK, locked.Status)

	c := dial(t, address)
	for _, k := range []string{"hold", "state"} {
		holder := func() api.HolderView {
			view, err := s.service.Inspect(t.Context(), backend.Query{Name: k})
			require.NoError(t, err)
			require.Len(t, view.Locks[0].Holders, 1)
			return view.Locks[0].Holders[0]
		}
		before := holder()
		value := strconv.Quote(before.Value)
		require.Equal(t, value, c.ask("GET "+k))
		for _, line := range []string{
			"DEL " + k, "UNLINK " + k, "GETDEL " + k, "DELIFEQ " + k + " " + value, "DEL other " + k,
			"SET " + k + " v", "SET " + k + " " + value + " PX 1", "GETSET " + k + " v", "MSET other v " + k + " v",
			"PEXPIRE " + k + " 1", "EXPIRE " + k + " -1", "EXPIREAT " + k + " 1", "GETEX " + k + " PX 1",
			"HSET " + k + " me 1", "RPUSH " + k + " me", "SADD " + k + " me", "ZADD " + k + " 1 me",
			"ZINTERSTORE " + k + " 1 other", `EVAL "return redis.pcall('del', KEYS[1])" 1 ` + k,
		} {
			assert.Contains(t, c.ask(line), "a native lockd client", line)
		}
		c.ask("MULTI")
		c.ask("DEL " + k)
		assert.Contains(t, c.ask("EXEC"), "a native lockd client")
		for _, line := range []string{"PERSIST " + k, "RENAME " + k + " other", "FLUSHDB", "FLUSHALL"} {
			c.ask(line)
		}
		after := holder()
		assert.Equal(t, []any{before.Token, before.Value, before.Ends()}, []any{after.Token, after.Value, after.Ends()})
	}
}

// A Redis client's key stays its own, whatever its value.
func TestKeyThatLooksLikeAManualHold(t *testing.T) {
	s, address := serveWith(t, newBackend(t), service.Options{}, options{})
	note := admin.Note{KeyHash: api.HashHoldKey("k"), Operation: admin.NoteByHand, Who: "anna"}
	c, value := dial(t, address), strconv.Quote(note.String())
	require.Equal(t, "+OK", c.ask("SET x "+value+" NX"))

	anna, by := s.service.Authorizer.Caller("gRPC", nil, nil), admin.Person{Who: "anna", Key: "k"}
	freed, _, err := s.service.Free(t.Context(), anna, admin.Free{Name: "x", By: by, Force: true})
	require.NoError(t, err)
	assert.False(t, freed)
	held, _, err := s.service.Hold(t.Context(), anna, admin.HoldRequest{Name: "x", By: by})
	require.NoError(t, err)
	assert.False(t, held)

	assert.Equal(t, ":1", c.ask("DELIFEQ x "+value))
}
