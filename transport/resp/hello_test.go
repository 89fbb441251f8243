package resp

import (
	"crypto/sha1"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// Each case checks how earlier commands affect a connection's next reply.
func TestConnectionState(t *testing.T) {
	const (
		one     = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db" // the SHA-1 of "return 1"
		aborted = "-EXECABORT"
	)
	invalid := fmt.Sprintf("%x", sha1.Sum([]byte("(")))
	for _, c := range []struct{ before, line, want string }{
		{"SET k v; SELECT 1; RESET", "GET k", `"v"`},
		{"CLIENT SETNAME me; RESET", "CLIENT GETNAME", "null"},
		{"HELLO 3; RESET", "HGETALL k", "*[]"},
		{"SUBSCRIBE a; PSUBSCRIBE b*; RESET", "PING", "+PONG"},
		{"CLIENT SETNAME me; HELLO 3", "CLIENT GETNAME", `"me"`},
		{"HELLO 3; HELLO", "HGETALL k", "%[]"},
		{"HELLO 3 AUTH stranger x", "HGETALL k", "*[]"},
		{"HELLO 3; SUBSCRIBE a", "PING", "+PONG"},
		{"CLIENT SETINFO lib-name lockapi/redis", "GET k", "-LOCKD this is a lockd node"},
		{"PING", "CLIENT ID", ":1"},
		{"PING", "ROLE", `*["master" :0 *[]]`},
		{"PING", "CONFIG GET notify-keyspace-events", `*["notify-keyspace-events" "AKE"]`},
		{"PING", "BLPOP q -1", "-ERR timeout"},
		{"PING", `EVAL "return {ok = 'a\\r\\nb'}" 0`, "+a  b"},
		{"PING", `EVAL "return {err = 'a\\r\\nb'}" 0`, "-a  b"},
		{"MULTI; QUIT", "PING", "closed"},
		{"WATCH k; SET k v; UNWATCH; MULTI; GET k", "EXEC", `*["v"]`},
		{"WATCH k; SET k v; WATCH k; MULTI; GET k", "EXEC", "null array"},
		{"MULTI; PING; ECHO a", "EXEC", `*[+PONG "a"]`},
		{"MULTI", "PING", "+QUEUED"},
		{"MULTI; SELECT 1", "EXEC", aborted},
		{"MULTI; WATCH k", "EXEC", "*[]"},
		{"MULTI; EVALSHA " + one + " 0", "EXEC", aborted},
		{"SCRIPT LOAD 'return 1'", "EVALSHA " + strings.ToUpper(one) + " 0", ":1"},
		{"EVAL 'return 1' 0", "SCRIPT EXISTS " + one, "*[:1]"},
		{"SCRIPT LOAD 'return 1'; SCRIPT FLUSH", "SCRIPT EXISTS " + one, "*[:0]"},
		{"SCRIPT LOAD (", "SCRIPT EXISTS " + invalid, "*[:0]"},
		{"EVAL ( 0", "SCRIPT EXISTS " + invalid, "*[:0]"},
	} {
		inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
			if got := listen(connect(), c.before).ask(c.line); !strings.HasPrefix(got, c.want) {
				t.Errorf("%s; %s: got %s, want %s", c.before, c.line, got, c.want)
			}
		})
	}
}

func TestNotificationsEnd(t *testing.T) {
	for _, lines := range []string{
		"SUBSCRIBE c; UNSUBSCRIBE c",
		"SUBSCRIBE c; RESET",
		"PSUBSCRIBE c*; PUNSUBSCRIBE",
		"PSUBSCRIBE c*; RESET",
		"HELLO 3; CLIENT TRACKING ON; GET k; RESET",
		"HELLO 3; CLIENT TRACKING ON; GET k; CLIENT TRACKING OFF",
		"HELLO 3; CLIENT TRACKING ON OPTIN; GET k",
	} {
		t.Run(lines, func(t *testing.T) {
			withTwoNodes(t, func(n *twoNodes) {
				c := listen(n.here(), lines)
				listen(n.there(), "SET k v; PUBLISH c early")
				c.want("PING", "+PONG")

				// The hub has stopped reading changes, and must start again.
				next := listen(n.here(), "SUBSCRIBE c")
				listen(n.there(), `EVAL "redis.call('publish', 'c', 'late')" 0`)
				next.wantReplies(`*["message" "c" "late"]`)
			})
		})
	}
}

// Every way to write a key stays in the selected database.
func TestWritesUseSelectedDatabase(t *testing.T) {
	for _, lines := range []string{
		"MULTI; SET k v; EXEC",
		"WATCH k; MULTI; SET k v; EXEC",
		`EVAL "return redis.call('set', KEYS[1], 'v')" 1 k`,
		`EVAL "return redis.call('set', 'k', 'v')" 0`,
		`MULTI; EVAL "return redis.call('set', KEYS[1], 'v')" 1 k; EXEC`,
		`SELECT 0; EVAL "redis.call('select', 3) return redis.call('set', 'k', 'v')" 0`,
		"SET old v; RENAME old k",
		"SELECT 16; SET k v",
	} {
		t.Run(lines, func(t *testing.T) {
			inBubble(t, options{}, func(_ *testing.T, connect func() *testClient) {
				listen(connect(), "SELECT 3; "+lines)
				connect().want("GET k", "null")
				listen(connect(), "SELECT 3").want("GET k", `"v"`)
			})
		})
	}
}

func TestWatchUsesSelectedDatabase(t *testing.T) {
	inBubble(t, options{}, func(_ *testing.T, connect func() *testClient) {
		for changed, want := range map[string]string{"0": "*[+OK]", "3": "null array"} {
			c := listen(connect(), "SELECT 3; WATCH k; MULTI; SET other v")
			listen(connect(), "SELECT "+changed+"; SET k v")
			c.want("EXEC", want)
		}
	})
}

func TestFenceUsesSelectedDatabase(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		c := listen(connect(), "SET k v; SELECT 3; SET k v")
		require.Greater(t, c.ask("LOCKD.FENCE k v"), connect().ask("LOCKD.FENCE k v"))
		require.Regexp(t, `^"`, c.ask("LOCKD.FENCE k v"), "no token")
	})
}

func TestWaitersUseSelectedDatabase(t *testing.T) {
	withTwoNodes(t, func(n *twoNodes) {
		holder := n.acquire("redis/3/lock:k")
		n.acquire("lock:k")
		popping := listen(n.here(), "SELECT 3; BLPOP empty q 0")
		signaled := listen(n.here(), "SELECT 3; BLPOP lock-signal:k 0")
		events := listen(n.here(), "SUBSCRIBE __keyevent@3__:del")
		holder.close()
		signaled.wantReplies(`*["lock-signal:k" "1"]`)
		events.wantReplies(`*["message" "__keyevent@3__:del" "lock:k"]`)
		listen(n.there(), "RPUSH q wrong; SELECT 3; RPUSH q right")
		popping.wantReplies(`*["q" "right"]`)
	})
}

// The item returns to its own list, however long the outcome was delayed.
func TestUndeliveredItemReturnsToSelectedDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newWithholding()
		defer b.Close()
		_, connect, stop := serveInBubble(t, b, options{})
		defer stop()
		gone := listen(connect(), "SELECT 3; RPUSH q a b")
		b.write.Store(true)
		_ = listen(gone, "BLPOP q 0").Close()
		time.Sleep(5 * time.Second)
		close(b.gate)
		synctest.Wait()
		listen(connect(), "SELECT 3").want("LRANGE q 0 -1", `*["a" "b"]`)
	})
}

func TestDatabasesAreSeparate(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		three := listen(connect(), "SELECT 3; SET k v; SET redis/3/k w")
		for _, lines := range []string{
			"DEL redis/3/k", "WATCH redis/3/k", "BLPOP redis/3/k 1", `EVAL "redis.pcall('del', 'redis/3/k')" 0`,
			"KEYS redis/3/*", "SCAN 0 MATCH redis/3/*",
		} {
			require.Contains(t, connect().ask(lines), "belongs to database 3", lines)
		}
		three.want("KEYS *", `*["k" "redis/3/k"]`)
		connect().want("KEYS redis/*", "*[]")
	})
}

// These keys only resemble those of another database.
func TestKeysThatBeginWithRedis(t *testing.T) {
	for _, key := range []string{"redis/locks/a", "redis/0/a", "redis/03/a", "redis/16/a", "redis/3"} {
		withTwoNodes(t, func(n *twoNodes) {
			events := listen(n.here(), "SUBSCRIBE __keyspace@0__:"+key)
			listen(n.there(), "SET "+key+" v").want("KEYS *", `*["`+key+`"]`)
			events.wantReplies(`*["message" "__keyspace@0__:` + key + `" "set"]`)
		})
	}
}
