package resp

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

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
