package resp

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
)

const (
	watchFailed  = "null array"
	transientKey = `eval "redis.call('set', KEYS[1], 'v') redis.call('del', KEYS[1])" 1 k`
)

// askAll sends commands that are separated by semicolons, and returns the last reply.
func (c *testClient) askAll(lines string) (reply string) {
	for line := range strings.SplitSeq(lines, "; ") {
		reply = c.ask(line)
	}
	return reply
}

// Each result is that of Redis 7.0.
//
//fault:watch-compares-only-states
//fault:watch-misses-transient-key
func TestWatchNoticesWrites(t *testing.T) {
	for _, test := range []struct {
		before, meanwhile string
		aborts            bool
	}{
		{"set k v", "set k v", true},
		{"set k v px 5000", "set k v px 5000", true},
		{"set k v px 5000", "set k v keepttl", true},
		{"set k v px 5000", "pexpire k 5000", true},
		{"set k v", "pexpire k 5000; persist k", true},
		{"set k v", "multi; pexpire k 5000; persist k; exec", true},
		{"set k v", `eval "redis.call('set', 'k', 'w') redis.call('set', 'k', 'v')" 0`, true},
		{"set k v", "multi; del k; set k v; exec", true},
		{"hset k f v", "hset k f v", true},
		{"del k", "set k v; del k", true},
		{"del k", "multi; set k v; del k; exec", true},
		{"del k", transientKey, true},

		{"set k v; set k v", "set other v; del other", false},
		{"set k v", "set k w nx; get k; persist k; expire k 5 xx; lpush k v; publish k k", false},
		{"set k v", `eval "redis.call('set', 'k', 'w') redis.call('xadd')" 0`, false}, // undone
		{"sadd k m", "sadd k m; srem k other", false},
		{"zadd k 1 m", "zadd k 1 m; zrem k other; zremrangebyscore k 2 3", false},
		{"hset k f v", "hsetnx k f w; hdel k other", false},
		{"rpush k a", "lrem k 0 other", false},
		{transientKey, "del k; set k v xx; pexpire k 5000; lpop k", false},
	} {
		inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
			c, other := connect(), connect()
			c.askAll(test.before + "; watch k")
			other.askAll(test.meanwhile)
			reply := c.askAll("watch k; multi; set mine v; exec")
			assert.Equal(t, test.aborts, reply == watchFailed, "%s, then %s: %s", test.before, test.meanwhile, reply)
			assert.Equal(t, test.aborts, c.ask("exists mine") == ":0")
		})
	}
}

// withSlowNode runs a test with two nodes. The slow one's writes wait for its gate.
func withSlowNode(t *testing.T, test func(t *testing.T, b *gated, slow, fast func() *testClient)) {
	synctest.Test(t, func(t *testing.T) {
		state := mem.New()
		defer state.Close()
		b := &gated{Backend: state.Another(), gate: make(chan struct{})}
		defer b.Close()
		_, fast, stopFast := serveInBubble(t, state, options{})
		defer stopFast()
		_, slow, stopSlow := serveInBubble(t, b, options{Replay: replayOf(state)})
		defer stopSlow()
		test(t, b, slow, fast)
	})
}

// Two nodes' transactions write the same value to their guard. Both have found it unwritten.
//
//fault:equal-write-passes-watch
func TestWatchOnTwoNodes(t *testing.T) {
	withSlowNode(t, func(t *testing.T, b *gated, slow, fast func() *testClient) {
		loser, winner := slow(), fast()
		winner.want("set guard 1", "+OK")
		loser.askAll("watch guard; multi; set holder:a v; set guard 1")
		winner.askAll("watch guard; multi; set holder:b v; set guard 1")
		loser.send("exec\r\n")
		synctest.Wait()
		winner.want("exec", "*[+OK +OK]")
		close(b.gate)
		loser.wantReplies(watchFailed)
		winner.want("keys holder:*", `*["holder:b"]`)
	})
}

// While an EXEC is on its way, another node's client takes the guard, changes what the first client
// has read, and restores the guard.
//
//fault:watch-ignores-guarded-reads
func TestWatchProtectsReads(t *testing.T) {
	for _, test := range []struct{ before, meanwhile, want string }{
		{"del guard", "set guard v nx; incr data; del guard", watchFailed},
		{"set guard v", "pexpire guard 5000; incr data; persist guard", watchFailed},
		{"del guard", "incr data", "*[+OK]"}, // a read is no WATCH
	} {
		withSlowNode(t, func(t *testing.T, b *gated, slow, fast func() *testClient) {
			c, other := slow(), fast()
			other.askAll("select 3; " + test.before)
			c.askAll("select 3; watch guard; get data; multi; set copy 0")
			c.send("exec\r\n")
			synctest.Wait()
			other.askAll(test.meanwhile)
			close(b.gate)
			c.wantReplies(test.want)
		})
	}
}

func TestWatchLimitsReads(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		for keys, want := range map[int]string{watchedMax: "*[+OK]", watchedMax + 1: "-LOCKD"} {
			c.ask("watch 0")
			for i := range keys {
				c.ask(fmt.Sprint("get ", i))
			}
			assert.Contains(t, c.askAll("multi; set k v; exec"), want)
		}
	})
}

//fault:watch-misses-its-round
func TestWatchWithinRound(t *testing.T) {
	withSlowNode(t, func(t *testing.T, b *gated, slow, _ func() *testClient) {
		first, writer, watcher := slow(), slow(), slow()
		watcher.askAll("watch k; multi; del k; incr n")
		writer.askAll("multi; set k v; del k; incr n")
		first.send("incr n\r\n") // the two transactions share the round after this one
		for _, c := range []*testClient{writer, watcher} {
			synctest.Wait()
			c.send("exec\r\n")
		}
		synctest.Wait()
		close(b.gate)
		first.wantReplies(":1")
		writer.wantReplies("*[+OK :1 :2]")
		watcher.wantReplies(watchFailed)
	})
}

// A lagging backend gives stale reads the index of its first read.
type lagging struct {
	backend.Backend
	first api.Index
}

func (b *lagging) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	v, err := b.Backend.Inspect(ctx, q)
	if b.first == 0 {
		b.first = v.Index
	}
	if q.Stale {
		v.Index = b.first
	}
	return v, err
}

//fault:watch-trusts-stale-copy
func TestWatchOnStaleCopy(t *testing.T) {
	withSlowNode(t, func(t *testing.T, b *gated, slow, fast func() *testClient) {
		b.Backend = &lagging{Backend: b.Backend}
		close(b.gate)
		c, other := slow(), fast()
		other.want("set unrelated v", "+OK")
		c.askAll("watch k; multi; set k mine")
		other.askAll("set k v; del k")
		c.want("exec", watchFailed)
	})
}

// A null reply would make a slow client of a busy cluster retry forever.
func TestWatchWithoutHistory(t *testing.T) {
	discarded := func(api.Index) (changeStream, error) { return nil, backend.ErrCompacted }
	inBubble(t, options{Replay: discarded}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		assert.Contains(t, c.askAll("watch k; set other v; multi; set k v; exec"), "-LOCKD too many changes")
		c.want("exists k", ":0")
	})
}

func TestOnlyRenewalKeepsToken(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		token := c.askAll("set k v px 5000; lockd.fence k v")
		assert.Equal(t, token, c.askAll("set k v xx px 9000; pexpire k 7000; lockd.fence k v"))
		assert.Greater(t, c.askAll("set k v keepttl; lockd.fence k v"), token)
		c.want("pttl k", ":7000")
	})
}
