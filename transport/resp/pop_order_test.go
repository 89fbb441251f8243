package resp

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// A distantNode is a server whose writes and linearizable reads take time to reach the leader.
type distantNode struct {
	*mem.Backend
	distance atomic.Int64 // a time.Duration
	connect  func() *testClient
}

func (n *distantNode) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if c.Op == api.OpWrite {
		n.travel(ctx)
	}
	return n.Backend.Do(ctx, c)
}

func (n *distantNode) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if !q.Stale {
		n.travel(ctx)
	}
	return n.Backend.Inspect(ctx, q)
}

func (n *distantNode) travel(ctx context.Context) {
	select {
	case <-time.After(time.Duration(n.distance.Load())):
	case <-ctx.Done():
	}
}

// block returns a client that is blocked in a command.
func (n *distantNode) block(command string) *testClient {
	c := n.connect()
	c.send(command + "\r\n")
	time.Sleep(100 * time.Millisecond)
	return c
}

// startNode starts a server over a shared state.
func startNode(t *testing.T, state *mem.Backend, distance time.Duration) *distantNode {
	n := &distantNode{Backend: state.Another()}
	n.distance.Store(int64(distance))
	_, connect, stop := serveInBubble(t, n, options{Follow: func() (changeStream, error) { return state.Follow(0) }})
	t.Cleanup(stop)
	n.connect = func() *testClient {
		c := connect()
		_ = c.SetDeadline(time.Now().Add(time.Hour))
		return c
	}
	return n
}

func withNearAndFar(t *testing.T, test func(t *testing.T, near, far *distantNode)) {
	synctest.Test(t, func(t *testing.T) {
		state := newBackend(t)
		test(t, startNode(t, state, time.Millisecond), startNode(t, state, 20*time.Millisecond))
	})
}

// Clients share a semaphore's tokens. A pop that waits for 2 s has starved.
func TestNoBlockedPopStarves(t *testing.T) {
	for name, c := range map[string]struct {
		near, far, pollers, tokens int
		work                       time.Duration
	}{
		"equal numbers":   {near: 2, far: 2, tokens: 1, work: 20 * time.Millisecond},
		"no work":         {near: 2, far: 2, tokens: 1},
		"crowd at leader": {near: 30, far: 1, tokens: 1},
		"crowd far away":  {near: 1, far: 15, tokens: 1},
		"several tokens":  {near: 8, far: 4, tokens: 3, work: time.Millisecond},
		"pollers":         {far: 2, pollers: 3, tokens: 1, work: time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			withNearAndFar(t, func(t *testing.T, near, far *distantNode) {
				near.connect().ask("RPUSH sem" + strings.Repeat(" token", c.tokens))
				end := time.Now().Add(3 * time.Second)
				var clients sync.WaitGroup
				start := func(count int, n *distantNode, pop string) {
					for range count {
						clients.Go(func() { takeTurns(t, n.connect(), pop, c.work, end) })
					}
				}
				start(c.near, near, "BLPOP sem 2")
				start(c.far, far, "BLPOP sem 2")
				start(c.pollers, near, "LPOP sem")
				clients.Wait()
				near.connect().want("LLEN sem", fmt.Sprint(":", c.tokens))
			})
		})
	}
}

func takeTurns(t *testing.T, c *testClient, pop string, work time.Duration, end time.Time) {
	for time.Now().Before(end) {
		reply := c.ask(pop)
		if reply == "null" {
			continue
		}
		if !assert.Contains(t, reply, "token") {
			return
		}
		time.Sleep(work)
		assert.Regexp(t, `^:\d$`, c.ask("RPUSH sem token"))
	}
}

func TestOldestPopIsServedFirst(t *testing.T) {
	withNearAndFar(t, func(_ *testing.T, near, far *distantNode) {
		clients := []*testClient{
			far.block("BLPOP q 5"), near.block("BRPOP q 5"),
			far.block("BLMOVE q taken LEFT LEFT 5"), near.block("BLPOP q 5"),
		}
		for i, want := range []string{`*["q" "0"]`, `*["q" "1"]`, `"2"`, `*["q" "3"]`} {
			near.connect().want(fmt.Sprint("RPUSH q ", i), ":1")
			clients[i].wantReplies(want)
		}
	})
}

// As in Redis, a blocked pop gets the item before the pusher's next command sees it.
func TestCommandAfterPushFindsNoItem(t *testing.T) {
	for command, reply := range map[string]string{
		"DEL q": ":0", "LPOP q": "null", "LLEN q": ":0", "PEXPIRE q 1": ":0", "BLPOP q 1": "null array",
		"BRPOPLPUSH q mine 1": "null array", `EVAL "return redis.call('del', KEYS[1])" 1 q`: ":0",
	} {
		t.Run(command, func(t *testing.T) {
			withNearAndFar(t, func(_ *testing.T, near, far *distantNode) {
				first, second := far.block("BLPOP q 5"), far.block("BLPOP q 5")
				c := near.connect()
				c.send("RPUSH q x x\r\n" + command + "\r\nRPUSH q later\r\n")
				c.wantReplies(":2", reply, ":1")
				first.wantReplies(`*["q" "x"]`)
				second.wantReplies(`*["q" "x"]`)
			})
		})
	}
}

// A client that gets 1 might take itself for the only one. So a push counts every item, even if a
// pop seems to be waiting for it: that pop might have ended.
func TestPushCountsEveryItem(t *testing.T) {
	withNearAndFar(t, func(_ *testing.T, near, far *distantNode) {
		far.block("BLPOP q 0")
		far.crash()
		near.connect().want("RPUSH q x", ":1")
		near.connect().want("RPUSH q y", ":2")
	})
}

// Each list costs the cluster two announcements, and those of all clients share a queue.
func TestBlockingPopHasFewLists(t *testing.T) {
	withNearAndFar(t, func(t *testing.T, near, _ *distantNode) {
		c := near.connect()
		c.want("BLPOP"+strings.Repeat(" q", popListsMax)+" 0.1", "null array")
		assert.Contains(t, c.ask("BRPOP"+strings.Repeat(" q", popListsMax+1)+" 0.1"), "LOCKD BRPOP is limited to 16 keys")
	})
}

// In Redis, a blocked pop has its item before the list can expire.
func TestListOutlastsItsPops(t *testing.T) {
	withNearAndFar(t, func(_ *testing.T, near, far *distantNode) {
		const pushBriefly = `EVAL "redis.call('lpush', KEYS[1], 1) redis.call('pexpire', KEYS[1], 1)" 1 q`
		waiting, c := far.block("BLPOP q 5"), near.connect()
		c.want(pushBriefly, "null")
		waiting.wantReplies(`*["q" "1"]`)
		time.Sleep(100 * time.Millisecond)
		c.want(pushBriefly, "null")
		time.Sleep(5 * time.Millisecond)
		c.want("EXISTS q", ":0")
	})
}

// If the first client took the item of a, the second would wait although there were two items.
func TestPopTakesTheFirstPush(t *testing.T) {
	withNearAndFar(t, func(_ *testing.T, near, far *distantNode) {
		both, one := near.block("BLPOP a b 5"), far.block("BLPOP a 5")
		c := near.connect()
		c.send("MULTI\r\nRPUSH b x\r\nRPUSH a y\r\nEXEC\r\n")
		c.wantReplies("+OK", "+QUEUED", "+QUEUED", "*[:1 :1]")
		both.wantReplies(`*["b" "x"]`)
		one.wantReplies(`*["a" "y"]`)
	})
}

// A pop that ends without the item passes its turn on, long before it would be skipped.
func TestEndedPopPassesItsTurn(t *testing.T) {
	for name, end := range map[string]func(far *distantNode){
		"timeout":    func(far *distantNode) { far.block("BLPOP q 0.17") },
		"disconnect": func(far *distantNode) { defer far.block("BLPOP q 0").Close() },
		"error":      func(far *distantNode) { far.block("BLMOVE q string LEFT LEFT 0") },
	} {
		t.Run(name, func(t *testing.T) {
			withNearAndFar(t, func(_ *testing.T, near, far *distantNode) {
				near.connect().want("SET string v", "+OK")
				end(far)
				next := near.block("BLPOP q 0.3")
				near.connect().want("RPUSH q x", ":1")
				next.wantReplies(`*["q" "x"]`)
			})
		})
	}
}

// A node that stalls delays a list once, however many pops it has. They queue again afterwards.
func TestStalledNodeIsSkipped(t *testing.T) {
	withNearAndFar(t, func(t *testing.T, near, far *distantNode) {
		stalled := []*testClient{far.block("BLPOP q 0"), far.block("BLPOP q 0"), far.block("BLPOP q 0")}
		next, c := near.block("BLPOP q 1"), near.connect()
		far.distance.Store(int64(2 * time.Second))
		c.want("RPUSH q x", ":1")
		next.wantReplies(`*["q" "x"]`)
		far.distance.Store(int64(20 * time.Millisecond))
		time.Sleep(3 * time.Second)
		c.send("RPUSH q y y y\r\nDEL q\r\n")
		c.wantReplies(":3", ":0")
		for _, c := range stalled {
			c.wantReplies(`*["q" "y"]`)
		}
	})
}

// A pop keeps its position for as long as it is blocked, and new nodes learn of it.
func TestPopKeepsItsPosition(t *testing.T) {
	withNearAndFar(t, func(t *testing.T, near, far *distantNode) {
		first := far.block("BLPOP q 0")
		time.Sleep(10 * time.Minute)
		near.block("BLPOP q 0")
		c := startNode(t, near.Backend, 0).connect()
		c.send("RPUSH q x\r\nLPOP q\r\n")
		c.wantReplies(":1", "null")
		first.wantReplies(`*["q" "x"]`)
	})
}

// A node that has missed the announcement asks for another when it first uses a list.
func TestMissedPopIsAnnouncedAgain(t *testing.T) {
	withNearAndFar(t, func(t *testing.T, near, far *distantNode) {
		first, c := far.block("BLPOP q 0"), near.connect()
		for range 800 { // more text than a node retains
			c.send("*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$32000\r\n" + strings.Repeat("x", 32000) + "\r\n")
			require.Regexp(t, `^:\d$`, c.readReply())
		}
		time.Sleep(2 * time.Second)
		c = startNode(t, near.Backend, 0).connect()
		c.want("RPUSH other x", ":1")
		time.Sleep(time.Second)
		c.want("RPUSH q y", ":1")
		c.want("LPOP q", "null")
		first.wantReplies(`*["q" "y"]`)
	})
}

// python-redis-lock's signal expires after a second, which a failover can outlast.
func TestExpiredSignalStillWakes(t *testing.T) {
	withNearAndFar(t, func(_ *testing.T, near, far *distantNode) {
		c := near.connect()
		c.want("SET lock:k me", "+OK")
		waiting := far.block("BLPOP lock-signal:k 60")
		far.distance.Store(int64(1500 * time.Millisecond))
		c.want(`EVAL "redis.call('lpush', KEYS[2], 1) redis.call('pexpire', KEYS[2], 1000) `+
			`return redis.call('del', KEYS[1])" 2 lock:k lock-signal:k`, ":1")
		waiting.wantReplies(`*["lock-signal:k" "1"]`)
	})
}

// crash makes a node unreachable until the test ends.
func (n *distantNode) crash() { n.distance.Store(int64(time.Hour)) }

// A crashed node delays one list, and not each in turn. Otherwise the lock would expire first.
//
//fault:missed-turn-is-ignored
func TestCrashedNodeDelaysOnce(t *testing.T) {
	withNearAndFar(t, func(_ *testing.T, near, far *distantNode) {
		for i := range 5 {
			far.block(fmt.Sprintf("BLPOP q%d 0", i))
		}
		far.crash()
		c := near.connect()
		c.want("SET lock me PX 900", "+OK")
		for i := range 5 {
			c.want(fmt.Sprintf("RPUSH q%d x", i), ":1")
			c.want(fmt.Sprintf("LPOP q%d", i), `"x"`)
		}
		c.want("PEXPIRE lock 900", ":1")
	})
}

// The pops of nodes that have been silent for a while have no effect, even at a new node.
//
//fault:silent-node-stays
func TestSilentNodesAreEvicted(t *testing.T) {
	withNearAndFar(t, func(t *testing.T, near, _ *distantNode) {
		for range 3 {
			n := startNode(t, near.Backend, 0)
			n.block("BLPOP signal q 0")
			n.crash()
		}
		waiting := near.block("BLPOP signal 5")
		time.Sleep(3 * time.Second)
		c := startNode(t, near.Backend, 0).connect()
		c.send("MULTI\r\nRPUSH signal x\r\nPEXPIRE signal 300\r\nEXEC\r\nRPUSH q x\r\nRPUSH q y\r\nBLPOP q 0.2\r\n")
		c.wantReplies("+OK", "+QUEUED", "+QUEUED", "*[:1 :1]", ":1", ":2", `*["q" "x"]`)
		waiting.wantReplies(`*["signal" "x"]`)
	})
}

// A node that was only slow announces its pops again, in their order.
//
//fault:evicted-node-stays-out
func TestEvictedNodeRejoins(t *testing.T) {
	withNearAndFar(t, func(_ *testing.T, near, far *distantNode) {
		clients := []*testClient{far.block("BLPOP q 9"), far.block("BLPOP q 9"), far.block("BLPOP q 9")}
		far.distance.Store(int64(3 * time.Second))
		time.Sleep(2 * time.Second)
		far.distance.Store(int64(20 * time.Millisecond))
		time.Sleep(3 * time.Second)
		c := near.connect()
		for i, blocked := range clients {
			c.send(fmt.Sprintf("RPUSH q %d\r\nLPOP q\r\n", i))
			c.wantReplies(":1", "null")
			blocked.wantReplies(fmt.Sprintf(`*["q" "%d"]`, i))
		}
	})
}

// Items that arrive together are fetched together. One at a time, the last pops would time out.
func TestPushWakesOnePopPerItem(t *testing.T) {
	withNearAndFar(t, func(_ *testing.T, near, far *distantNode) {
		clients := make([]*testClient, 30)
		for i := range clients {
			clients[i] = far.connect()
			clients[i].send("BLPOP q 0.5\r\n")
		}
		time.Sleep(100 * time.Millisecond)
		near.connect().want("RPUSH q"+strings.Repeat(" item", len(clients)), ":30")
		for _, c := range clients {
			c.wantReplies(`*["q" "item"]`)
		}
	})
}
