//go:build external

package redis_test

import (
	"bytes"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/storetest"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

func giveUp(p *lockapi.Pending) {
	p.Cancel()
	<-p.Done()
}

// A process's oldest waiters give up. It still gets the lock before a process that came later.
//
//fault:redis-position-ends-with-waiter
func TestPositionOutlivesItsWaiter(t *testing.T) {
	withoutPolls(t)
	s, ctx := startServer(t), storetest.Context(t)
	held := storetest.Hold(t, storetest.User(t, s.url(), longTTL).Mutex("x"))
	u := storetest.User(t, s.url(), longTTL)
	first, id := enqueue(t, s, u)
	second := storetest.Queue(t, u.Mutex("x"))
	heir := storetest.Queue(t, u.Mutex("x").WithReentrantOwner("heir"))
	last := storetest.Queue(t, u.Mutex("x"))
	later, _ := enqueue(t, s, storetest.User(t, s.url(), longTTL))
	giveUp(first)
	giveUp(second)
	require.NoError(t, held.Release(ctx))
	require.Contains(t, s.client.Get(ctx, "x").Val(), id)
	held = storetest.Granted(t, heir)
	assert.Equal(t, "heir", holderOf(t, s.url(), "x").Owner)

	require.NoError(t, held.Release(ctx)) // the grant has used up the position
	storetest.Granted(t, later)
	giveUp(last)
	kit.WaitFor(t, "the queue is empty", func() bool { return s.client.Exists(ctx, queueOfX).Val() == 0 })
}

// A handoff would give the key the first session's TTL, which can be shorter than the heir's lease.
//
//fault:redis-heir-of-another-session
func TestPositionStaysInItsSession(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	s.client.Set(ctx, "x", "theirs", 0)
	b := storetest.Open(t, s.url())
	var waiters []*lockapi.Pending
	for _, ttl := range []time.Duration{time.Minute, time.Hour} {
		u, err := lockapi.New(b, lockapi.Options{TTL: ttl})
		require.NoError(t, err)
		defer u.Close(ctx)
		waiters = append(waiters, storetest.Queue(t, u.Mutex("x")))
	}
	id := awaitSubscriber(t, s)
	giveUp(waiters[0])
	kit.WaitFor(t, "the process has a position", func() bool { return s.client.HLen(ctx, queueOfX).Val() == 1 })
	assert.NotEqual(t, id, awaitSubscriber(t, s))
}

// A waiter gives up while the reply that grants it the lock is delayed. Its heir gets that key, or
// a new one if the key shows another owner, but never one that has been released.
//
//fault:redis-heir-keeps-released-key
func TestHeirOfARequestInFlight(t *testing.T) {
	t.Parallel()
	for owner, inherits := range map[string]bool{"": true, "another": false} {
		s, ctx := startServer(t), storetest.Context(t)
		var delayed atomic.Bool
		resumed := make(chan struct{})
		resume := sync.OnceFunc(func() { close(resumed) })
		defer resume()
		proxy := servers.Proxy(t, func(c *tcpproxy.Conn) {
			c.Forward(s.address, func(chunk tcpproxy.Chunk) bool {
				if bytes.HasPrefix(chunk.Data, []byte("*2\r\n:0\r\n")) && !delayed.Swap(true) {
					<-resumed
				}
				return true
			})
		})
		s.client.Set(ctx, "x", "theirs", 0)
		m := storetest.User(t, "redis://"+proxy.Address()+"?read_timeout=1m", longTTL).Mutex("x")
		first := storetest.Queue(t, m)
		heir := storetest.Queue(t, m.WithReentrantOwner(owner))
		id := awaitSubscriber(t, s)
		s.client.Del(ctx, "x")
		kit.WaitFor(t, "a poll has set the key", delayed.Load)
		giveUp(first)
		resume()
		g := storetest.Granted(t, heir)
		value := s.client.Get(ctx, "x").Val()
		assert.Contains(t, value, ":"+g.Token.String())
		assert.Equal(t, inherits, strings.HasPrefix(value, id), "the key is %q, and the position was %q", value, id)
		assert.Equal(t, owner, holderOf(t, s.url(), "x").Owner)
	}
}

// The lock is handed to a waiter whose process has not heard of it. Another lock then returns a
// higher token, and only afterwards does the heir begin.
//
//fault:redis-heir-keeps-earlier-token
func TestHeirGetsALaterToken(t *testing.T) {
	withoutPolls(t)
	s, ctx := startServer(t), storetest.Context(t)
	s.client.Set(ctx, "x", "theirs", 0)
	u := storetest.User(t, s.url(), longTTL)
	first, id := enqueue(t, s, u)
	// One HSET is from the check of the store.
	kit.WaitFor(t, "its subscription has made it ask again", func() bool { return s.calls("hset") >= 3 })
	early := storetest.Hold(t, u.Mutex("early")).Token
	s.client.HDel(ctx, queueOfX, id)
	s.client.Set(ctx, "x", id+early.String(), time.Hour)
	y := storetest.Hold(t, storetest.User(t, s.url(), longTTL).Mutex("y"))
	heir := storetest.Queue(t, u.Mutex("x"))
	giveUp(first)
	g := storetest.Granted(t, heir)
	assert.Greater(t, g.Token, y.Token)
	assert.NoError(t, g.Release(ctx), "the key has the new token")
}
