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
				connect().want("MGET k redis/3/k", `*[null "v"]`)
			})
		})
	}
}

func TestWatchUsesSelectedDatabase(t *testing.T) {
	inBubble(t, options{}, func(_ *testing.T, connect func() *testClient) {
		for changed, want := range map[string]string{"k": "*[+OK]", "redis/3/k": "null array"} {
			c := listen(connect(), "SELECT 3; WATCH k; MULTI; SET other v")
			connect().want("SET "+changed+" v", "+OK")
			c.want("EXEC", want)
		}
	})
}

func TestFenceUsesSelectedDatabase(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		c := listen(connect(), "SET k v; SELECT 3; SET k v")
		token := connect().ask("LOCKD.FENCE redis/3/k v")
		require.Regexp(t, `^"`, token, "no token")
		c.want("LOCKD.FENCE k v", token)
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
		connect().want("LRANGE redis/3/q 0 -1", `*["a" "b"]`)
	})
}
