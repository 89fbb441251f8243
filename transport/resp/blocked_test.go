package resp

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// A twoNodes is two servers of one state machine, in virtual time.
type twoNodes struct {
	t           *testing.T
	state       *mem.Backend
	server      *server
	here, there func() *testClient
}

func withTwoNodes(t *testing.T, test func(n *twoNodes)) {
	synctest.Test(t, func(t *testing.T) {
		b := mem.New()
		t.Cleanup(func() { _ = b.Close() })
		o := options{Follow: func() (changeStream, error) { return b.Follow(0) }}
		start := func() (*server, func() *testClient) {
			s, connect, stop := serveInBubble(t, b, o)
			t.Cleanup(stop)
			return s, func() *testClient {
				c := connect()
				_ = c.SetDeadline(time.Now().Add(time.Minute))
				return c
			}
		}
		n := &twoNodes{t: t, state: b}
		n.server, n.here = start()
		_, n.there = start()
		test(n)
	})
}

func (n *twoNodes) do(c api.Command) api.Result {
	n.t.Helper()
	r, err := n.state.Do(n.t.Context(), c)
	if err != nil || r.Status != api.StatusOK && r.Status != api.StatusQueued {
		n.t.Fatalf("%v: got %v, %v; want it granted or queued", c.Op, r.Status, err)
	}
	synctest.Wait()
	return r
}

// A nativeRequest is a session with one acquire.
type nativeRequest struct {
	n  *twoNodes
	id api.SessionID
}

func (n *twoNodes) request(c api.Command, specs ...api.LockSpec) nativeRequest {
	id := n.do(api.Command{Op: api.OpOpen, Nonce: backend.NewNonce(), TTL: api.Hour}).Session
	c.Op, c.Session, c.Seq, c.Mark, c.Wait, c.Specs = api.OpAcquire, id, 1, 1, api.Forever, specs
	n.do(c)
	return nativeRequest{n, id}
}

func (n *twoNodes) acquire(names ...string) nativeRequest {
	var specs []api.LockSpec
	for _, name := range names {
		spec := backend.Exclusive(name)
		if api.ValidPrefix(name) {
			spec.Kind = api.KindPrefix
		}
		specs = append(specs, spec)
	}
	return n.request(api.Command{}, specs...)
}

func (r nativeRequest) close() {
	r.n.do(api.Command{Op: api.OpClose, Session: r.id, Seq: 2, Mark: 1})
}

func (r nativeRequest) disconnect() {
	attach := api.Command{Op: api.OpAttach, Session: r.id, Nonce: backend.NewNonce()}
	r.n.do(attach)
	r.n.do(api.Command{Op: api.OpDisconnect, Nonce: backend.NewNonce(), For: r.id, Proof: attach.Nonce.Lo})
}

// reasons are the ways to take the name lock:a:k. Each returns what makes it available, at the
// latest after some seconds.
var reasons = map[string]func(n *twoNodes) (end func()){
	"holder":      func(n *twoNodes) func() { return n.acquire("lock:a:k").close },
	"held prefix": func(n *twoNodes) func() { return n.acquire("lock:a:").close },
	"two prefixes": func(n *twoNodes) func() {
		inner, outer := n.acquire("lock:a:"), n.acquire("lock:")
		inner.close()
		return outer.close
	},
	"expiring prefix": func(n *twoNodes) func() {
		prefix := api.LockSpec{Name: "lock:", Kind: api.KindPrefix, Mode: api.Exclusive}
		n.request(api.Command{MaxHold: 5 * api.Second}, prefix)
		return func() {}
	},
	"waiting prefix": func(n *twoNodes) func() {
		n.acquire("lock:b")
		return n.acquire("lock:").close
	},
	"disconnected prefix": func(n *twoNodes) func() {
		n.acquire("lock:b")
		return n.acquire("lock:").disconnect
	},
	"multi-lock waiter": func(n *twoNodes) func() {
		n.acquire("other")
		return n.acquire("lock:a:k", "other").close
	},
	"waiter that gets other names": func(n *twoNodes) func() {
		others := n.acquire("x", "y")
		n.request(api.Command{Need: 2}, backend.Exclusive("x"), backend.Exclusive("y"), backend.Exclusive("lock:a:k"))
		return others.close
	},
	"disconnected waiter": func(n *twoNodes) func() {
		holder := n.acquire("lock:a:k")
		n.acquire("lock:a:k").disconnect()
		holder.close()
		return func() {}
	},
	"waiter behind a skipped one": func(n *twoNodes) func() {
		n.acquire("other")
		n.acquire("lock:a:k", "other").disconnect()
		time.Sleep(2 * time.Second)
		return n.acquire("lock:a:k", "other").close
	},
	"min hold": func(n *twoNodes) func() {
		n.request(api.Command{MinHold: 5 * api.Second}, backend.Exclusive("lock:a:k")).close()
		return func() {}
	},
	"client's grant": func(n *twoNodes) func() {
		client, err := lockapi.New(n.state, lockapi.Options{})
		require.NoError(n.t, err)
		n.t.Cleanup(func() { _ = client.Close(context.Background()) })
		grant, err := client.Mutex("lock:a:k").Acquire(n.t.Context())
		require.NoError(n.t, err)
		return func() { require.NoError(n.t, grant.Release(n.t.Context())) }
	},
}

// Each way to wait without polling ends with each reason for a refusal, at the refusing node and at
// another.
func TestRefusedClientsAreNotified(t *testing.T) {
	ways := map[string]string{
		"HELLO 3; CLIENT TRACKING ON; GET lock:a:k":   `>["invalidate" *["lock:a:k"]]`,
		"SUBSCRIBE __keyspace@0__:lock:a:k":           `"__keyspace@0__:lock:a:k"`,
		"PSUBSCRIBE __keyspace*:lock:a:k":             `"__keyspace@0__:lock:a:k"`,
		"PSUBSCRIBE __keyspace@0__:lock:*k":           `"__keyspace@0__:lock:a:k"`,
		"PSUBSCRIBE __keyevent@0__:*":                 `"lock:a:k"]`,
		"SUBSCRIBE redisson_lock__channel:{lock:a:k}": `"0"]`,
		"SUBSCRIBE lock-release":                      `"lock:a:k"]`,
		"BLPOP lock-signal:a:k 0":                     `*["lock-signal:a:k" "1"]`,
	}
	for reason, take := range reasons {
		for way, notification := range ways {
			t.Run(reason+"/"+way, func(t *testing.T) {
				withTwoNodes(t, func(n *twoNodes) {
					end, c := take(n), n.here()
					c.want("SET lock:a:k me NX", "null")
					waiting := []*testClient{listen(n.here(), way), listen(n.there(), way)}
					end()
					for i, w := range waiting {
						if !w.receives(notification) {
							n.t.Fatalf("no notification at node %d", i)
						}
						c.want("EXISTS lock:a:k", ":0")
					}
					c.want("SET lock:a:k me NX", "+OK")
					synctest.Wait()
					if left := n.server.hub.blockedNames.blocked; len(left) > 0 {
						n.t.Errorf("still remembered: %v", left)
					}
				})
			})
		}
	}
}

// listen sends commands, of which the last can block.
func listen(c *testClient, commands string) *testClient {
	for line := range strings.SplitSeq(commands, "; ") {
		if strings.HasPrefix(line, "BL") {
			c.send(line + "\r\n")
		} else {
			c.ask(line)
		}
	}
	synctest.Wait()
	return c
}

// receives reads until a reply contains text, and returns false if none does.
func (c *testClient) receives(text string) bool {
	for reply := c.readReply(); reply != "closed"; reply = c.readReply() {
		if strings.Contains(reply, text) {
			return true
		}
	}
	return false
}

// A subscription or a tracked read suffices, in both directions and in any database.
func TestFlipsWithoutARefusal(t *testing.T) {
	withTwoNodes(t, func(n *twoNodes) {
		tracker := listen(n.here(), "HELLO 3; SELECT 1; CLIENT TRACKING ON; GET a")
		events := listen(n.here(), "SUBSCRIBE __keyspace@1__:b")
		pattern := listen(n.here(), "PSUBSCRIBE __keyspace*:c")
		channel := listen(n.here(), "SUBSCRIBE redisson_rwlock:{d}")
		freeze := n.acquire("redis/1/")
		tracker.wantReplies(`>["invalidate" *["a"]]`)
		freeze.close()
		for _, event := range []string{`"set"]`, `"del"]`} {
			events.wantReplies(`*["message" "__keyspace@1__:b" ` + event)
			pattern.wantReplies(`*["pmessage" "__keyspace*:c" "__keyspace@1__:c" ` + event)
		}
		channel.wantReplies(`*["message" "redisson_rwlock:{d}" "1"]`)
	})
}

// Locks of every type find another holder, and neither an error nor a token.
func TestTakenNameHasEveryType(t *testing.T) {
	for reason, take := range reasons {
		t.Run(reason, func(t *testing.T) {
			withTwoNodes(t, func(n *twoNodes) {
				take(n)
				c := n.here()
				for line, want := range map[string]string{
					"EXISTS K": ":1", "HEXISTS K me": ":0", "HGET K mode": `"write"`, "HSETNX K me 1": ":0",
					"LLEN K": ":1", "LPOP K": "null", "RPOPLPUSH K mine": "null", "BLPOP K 0.1": "null array",
					"SISMEMBER K me": ":0", "SCARD K": ":2147483647", "ZCARD K": ":2147483647", "ZSCORE K me": "null",
					"ZREMRANGEBYSCORE K -inf 1800000000000": ":0", "ZPOPMIN K": "*[]", "ZCOUNT K 0 +inf": ":2147483647",
				} {
					c.want(strings.Replace(line, " K", " lock:a:k", 1), want)
				}
			})
		})
	}
}

// A waiting prefix refuses no release, whatever keys that reads and creates.
func TestReleaseBelowAWaitingPrefix(t *testing.T) {
	const unlock = ` return redis.call('del', KEYS[1])" 2 a:lock `
	for name, release := range map[string]string{
		"signal list": `EVAL "redis.call('del', KEYS[2]) redis.call('lpush', KEYS[2], 1) redis.call('pexpire', KEYS[2], 9)` +
			unlock + "a:signal",
		"retry marker": `EVAL "if redis.call('get', KEYS[2]) then return 0 end redis.call('psetex', KEYS[2], 9, 1)` +
			unlock + "a:done",
		"undeclared key": `EVAL "redis.call('psetex', 'a:last', 9, 1)` + unlock + "unused",
		"another prefix": `EVAL "redis.call('psetex', KEYS[2], 9, 1)` + unlock + "b:last",
		"transaction":    "WATCH a:lock a:last; MULTI; PSETEX a:last 9 me; DEL a:lock; EXEC",
		"rename":         "RENAME a:lock a:trash; DEL a:trash",
	} {
		t.Run(name, func(t *testing.T) {
			withTwoNodes(t, func(n *twoNodes) {
				c := listen(n.here(), "SET a:lock me NX; SET b:lock another NX")
				n.acquire("a:")
				n.acquire("b:")
				listen(c, release)
				time.Sleep(time.Second)
				if v, err := n.state.Inspect(n.t.Context(), backend.Query{Name: "a:"}); err != nil || v.Locks[0].Holds != 1 {
					n.t.Errorf("the prefix is not held: %+v, %v", v.Locks, err)
				}
			})
		})
	}
}

// Neither a shared counter nor a lock elsewhere lets an acquire overtake a waiting prefix.
func TestAcquireBelowAWaitingPrefix(t *testing.T) {
	withTwoNodes(t, func(n *twoNodes) {
		c := listen(n.here(), "SET a:fence 77; SET elsewhere me")
		n.acquire("a:")
		c.want(`EVAL "redis.call('incr', KEYS[2]) return redis.call('setnx', KEYS[1], 'me')" 2 a:lock a:fence`, ":0")
		c.want(`EVAL "redis.call('del', KEYS[2]) return redis.call('setnx', KEYS[1], 'me')" 2 a:lock elsewhere`, ":0")
		c.wantRefused("SET a:lock me", "HSET a:lock me 1", "INCR a:lock")
	})
}

func (c *testClient) wantRefused(lines ...string) {
	c.t.Helper()
	for _, line := range lines {
		if got := c.ask(line); !strings.HasPrefix(got, "-LOCKD") {
			c.t.Errorf("%s: got %s; want a text that starts with %q", line, got, "-LOCKD")
		}
	}
}

// A semaphore's last token returns to a list that does not exist. While the prefix is held, no
// client can take it again, or use a list as a lock.
//
//fault:token-popped-below-held-prefix
func TestTokenReturnsBelowAPrefix(t *testing.T) {
	withTwoNodes(t, func(n *twoNodes) {
		c := n.here()
		running, freeze := n.acquire("a:running"), n.acquire("a:")
		c.want("RPUSH a:tokens one", ":1")
		c.want("LPOP a:tokens", `"one"`)
		running.close()

		waiter := listen(n.there(), "BLPOP a:tokens 0")
		c.want("RPUSH a:tokens one", ":2")
		c.want(`EVAL "return redis.call('rpush', KEYS[1], 'two', 'three')" 1 a:tokens`, ":4")
		c.want("LREM a:tokens 0 three", ":1")
		c.want("LPOP a:tokens", "null")
		c.want("LINDEX a:tokens 0", `"lockd prefix=a:"`)
		c.wantRefused("SET a:tokens me", "SET a:lock me",
			`EVAL "redis.call('rpush', KEYS[1], 'me') return redis.call('lindex', KEYS[1], 0)" 1 a:queue`)
		freeze.close()
		waiter.wantReplies(`*["a:tokens" "one"]`)
		c.want("LRANGE a:tokens 0 -1", `*["two"]`)
	})
}
