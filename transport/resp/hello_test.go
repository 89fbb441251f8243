package resp

import (
	"crypto/sha1"
	"fmt"
	"strings"
	"testing"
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
