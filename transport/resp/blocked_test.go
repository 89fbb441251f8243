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
		specs = append(specs, backend.Exclusive(name))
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
	"holder": func(n *twoNodes) func() { return n.acquire("lock:a:k").close },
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
		n.acquire("other")
		waiter := n.acquire("redis/1/a", "redis/1/b", "redis/1/c", "redis/1/d", "other")
		tracker.wantReplies(`>["invalidate" *["a"]]`)
		waiter.close()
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

// A blocked name refuses writes, and has a TTL that makes clients retry.
func TestBlockedNameIsReadOnly(t *testing.T) {
	withTwoNodes(t, func(n *twoNodes) {
		reasons["multi-lock waiter"](n)
		c := n.here()
		c.want("PTTL lock:a:k", ":1000")
		for _, line := range []string{"SET lock:a:k me", "HSET lock:a:k me 1", "RPUSH lock:a:k me"} {
			require.Regexp(n.t, "^-LOCKD", c.ask(line), line)
		}
	})
}
