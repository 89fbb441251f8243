package resp

import (
	"context"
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

// While an EXEC is on its way, another node's client writes the guard and restores it. What the
// guard protects need not be known to the node, or be in lockd at all.
//
//fault:watch-ends-at-its-read
func TestWatchNoticesUndoneWrites(t *testing.T) {
	const (
		underGuard = "set guard v nx; incr data; del guard"
		undeclared = `eval "return redis.call('get', 'data')" 0`
	)
	for name, test := range map[string]struct{ before, meanwhile, want string }{
		"declared key":    {"watch guard; get data", underGuard, watchFailed},
		"undeclared key":  {"watch guard; " + undeclared, underGuard, watchFailed},
		"KEYS":            {"watch guard; keys d*", underGuard, watchFailed},
		"data elsewhere":  {"watch guard", "set guard v; del guard", watchFailed},
		"removed expiry":  {"set guard v; watch guard", "pexpire guard 5000; persist guard", watchFailed},
		"restored expiry": {"set guard v px 5000; watch guard", "pexpire guard 9000; pexpire guard 5000", watchFailed},
		"equal value":     {"set guard v px 5000; watch guard", "set guard v keepttl", watchFailed},
		"transient key":   {"watch guard", "multi; set guard v; del guard; exec", watchFailed},
		"script":          {"watch k", transientKey, watchFailed},
		"written key":     {"watch copy", "set copy v; del copy", watchFailed},
		"other key":       {"watch guard; get data", "incr data; del data", "*[+OK]"}, // a read is no WATCH
		"earlier write":   {"set guard v; del guard; watch guard", "set k v; del k", "*[+OK]"},
	} {
		t.Run(name, func(t *testing.T) {
			withSlowNode(t, func(t *testing.T, b *gated, slow, fast func() *testClient) {
				c, other := slow(), fast()
				setup, watch, _ := strings.Cut(test.before, "watch ")
				other.askAll("select 3; " + setup + "ping")
				c.askAll("select 3; watch " + watch + "; multi; set copy 0")
				c.send("exec\r\n")
				synctest.Wait()
				other.askAll(test.meanwhile)
				close(b.gate)
				c.wantReplies(test.want)
			})
		})
	}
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

// A later member of the round writes the watched key, and its write replaces the condition.
//
//fault:later-member-drops-watch
func TestWatchBeforeWriteInRound(t *testing.T) {
	withSlowNode(t, func(t *testing.T, b *gated, slow, fast func() *testClient) {
		first, watcher, writer := slow(), slow(), slow()
		watcher.askAll("watch k; multi; incr n")
		writer.askAll("multi; set k v; incr n")
		first.send("incr n\r\n") // the two transactions share the round after this one
		for _, c := range []*testClient{watcher, writer} {
			synctest.Wait()
			c.send("exec\r\n")
		}
		synctest.Wait()
		b.gate <- struct{}{}
		first.wantReplies(":1")
		synctest.Wait()
		fast().askAll("set k v; del k")
		close(b.gate)
		watcher.wantReplies(watchFailed)
		writer.wantReplies("*[+OK :2]")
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

func TestEqualValueKeepsToken(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		token := c.askAll("set k v px 5000; lockd.fence k v")
		assert.Equal(t, token, c.askAll("set k v xx px 9000; pexpire k 7000; lockd.fence k v"))
		assert.Equal(t, token, c.askAll("set k v keepttl; lockd.fence k v"))
		c.want("pttl k", ":7000")
	})
}
