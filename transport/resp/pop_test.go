package resp

import (
	"context"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// awaits waits until the given number of clients are blocked on keys.
func awaits(t *testing.T, s *server, clients int) {
	t.Helper()
	kit.WaitFor(t, "clients to wait", func() bool {
		s.hub.waiters.mu.Lock()
		defer s.hub.waiters.mu.Unlock()
		all := make(map[*waiter]struct{})
		for _, of := range s.hub.waiters.awaited {
			maps.Copy(all, of)
		}
		return len(all) == clients
	})
}

// Shutdown does not wait for indefinitely blocked clients.
func TestShutdownWithWaiters(t *testing.T) {
	b := newBackend(t)
	s, address := serveBackend(t, b, options{Follow: newFeed().follow})
	c := dial(t, address)
	c.send("BLPOP queue 0\r\n")
	awaits(t, s, 1)
	ctx, cancel := context.WithTimeout(context.Background(), kit.WaitTimeout)
	defer cancel()
	assert.NoError(t, s.Shutdown(ctx))
	c.wantReplies("closed")
}

// A disconnect after BLPOP and a full pipeline is noticed, although the node has stopped reading.
func TestFullPipelineThatWaits(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		go func() { _, _ = c.Write([]byte("BLPOP queue 0\r\n" + strings.Repeat("PING\r\n", 2*pipelineMax))) }()
		c.wantReplies("closed")
	})
}

// As in Redis, a key of another type does not wake a blocked client.
func TestBlockedPopWaitsForList(t *testing.T) {
	for _, command := range []string{"blpop k 5", "blmove k other left left 5"} {
		state := (*mem.Backend)(nil)
		open := func() backend.Backend { state = mem.New(); return state }
		o := options{Follow: func() (changeStream, error) { return state.Follow(0) }}
		inBubbleOver(t, open, o, func(_ *testing.T, connect func() *testClient) {
			c := connect()
			c.send(command + "\r\n")
			synctest.Wait()
			connect().want("set k v", "+OK")
			c.wantReplies("null array")
		})
	}
}

// A withholding backend executes a write or read, but delays the outcome until the gate opens.
// Commands expire after 2.5 s, as in a cluster.
type withholding struct {
	*mem.Backend
	gate        chan struct{}
	write, read atomic.Bool // withholds the next one
}

func newWithholding() *withholding {
	return &withholding{Backend: mem.New(), gate: make(chan struct{})}
}

func (b *withholding) Do(ctx context.Context, c api.Command) (api.Result, error) {
	withheld := c.Op == api.OpWrite && b.write.Swap(false)
	r, err := b.Backend.Do(ctx, c)
	if withheld {
		<-b.gate
	}
	return r, err
}

func (b *withholding) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	withheld := b.read.Swap(false)
	v, err := b.Backend.Inspect(ctx, q)
	if withheld {
		<-b.gate
	}
	return v, err
}

func (b *withholding) Expiry() api.Instant {
	view, _ := b.Backend.Inspect(context.Background(), backend.Query{Name: "time"})
	return view.At.Add(api.Duration(2500 * time.Millisecond))
}

// A client disconnects before it has the reply to its SET NX. It finds its value in the key through
// another node, and so holds the lock. The first node, which learns the outcome later, must not
// release it.
func TestGoneClientHoldsLockAgain(t *testing.T) {
	const extend = `EVAL "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('pexpire', KEYS[1], ARGV[2]) end return 0" 1 k me 30000`
	for _, c := range []struct {
		first, then, reply string
		passes             time.Duration // before the first node learns the outcome
		held               string
	}{
		{"SET k me NX PX 30000", extend, ":1", time.Millisecond, ":1"},
		{"SET k me NX PX 30000", "SET k me", "+OK", time.Millisecond, ":1"},
		{"SET k me NX", "SET k me PX 30000", "+OK", time.Millisecond, ":1"},
		{"SET k me NX PX 30000", "GET k", `"me"`, 3 * time.Second, ":1"},
		{"SET k me NX", "GET k", `"me"`, 3 * time.Second, ":1"},
		{"SET k me NX PX 30000", "GET k", `"me"`, time.Millisecond, ":1"},
		{"SET k me NX", "GET k", `"me"`, time.Millisecond, ":1"},
	} {
		t.Run(c.first+" "+c.then, func(t *testing.T) {
			var b *withholding
			inBubbleOver(t, func() backend.Backend { b = newWithholding(); return b }, options{},
				func(t *testing.T, connect func() *testClient) {
					_, another, stop := serveInBubble(t, b.Another(), options{})
					defer stop()
					gone := connect()
					b.write.Store(true)
					gone.send(c.first + "\r\n")
					synctest.Wait()
					_ = gone.Close()
					time.Sleep(time.Millisecond)
					if got := another().ask(c.then); got != c.reply {
						t.Errorf("%s: got %s; want %s", c.then, got, c.reply)
					}
					time.Sleep(c.passes)
					close(b.gate)
					synctest.Wait()
					if got := another().ask("EXISTS k"); got != c.held {
						t.Errorf("the lock is held: %s, not %s", got, c.held)
					}
				})
		})
	}
}

// A client blocked on a semaphore permit disconnects while its node waits for a leader. The permit
// stays in its list.
func TestGoneClientTakesNoItem(t *testing.T) {
	for _, command := range []string{"BLPOP sem 0", "BRPOP sem 0", "BRPOPLPUSH sem taken 0",
		"BLMOVE sem taken LEFT RIGHT 0"} {
		for _, withheld := range []string{"read", "write"} {
			t.Run(command+" "+withheld, func(t *testing.T) {
				var b *withholding
				inBubbleOver(t, func() backend.Backend { b = newWithholding(); return b }, options{},
					func(t *testing.T, connect func() *testClient) {
						other := connect()
						other.ask("RPUSH sem a b c")
						b.read.Store(withheld == "read")
						b.write.Store(withheld == "write")
						gone := connect()
						gone.send(command + "\r\n")
						synctest.Wait()
						_ = gone.Close()
						synctest.Wait()
						close(b.gate)
						synctest.Wait()
						if got := other.ask("LRANGE sem 0 -1") + other.ask("EXISTS taken"); got != `*["a" "b" "c"]:0` {
							t.Errorf("got %v; want %v", got, `*["a" "b" "c"]:0`)
						}
					})
			})
		}
	}
}

// A lock is not acquired if the identity's other clients have left no quota for the reply.
func TestNoRoomForTheReplyToALock(t *testing.T) {
	inBubbleWith(t, func() backend.Backend { return newWithholding() }, options{},
		func(t *testing.T, s *server, connect func() *testClient) {
			c, other := connect(), connect()
			c.ask("PING")
			for c := range s.conns {
				for c.account.Take(usage.UnreadBytes, 1<<10, usage.Urgent) == nil {
				}
			}
			if got := c.ask(`EVAL "redis.call('set', KEYS[1], 'me', 'nx') return string.rep('x', 100000)" 1 a`); !strings.HasPrefix(got, "-TRYAGAIN") {
				t.Errorf("got %.100s; want a text that starts with %q", got, "-TRYAGAIN")
			}
			other.want("EXISTS a", ":0")
		})
}
