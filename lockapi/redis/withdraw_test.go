//go:build external

package redis_test

import (
	"bytes"
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/redis"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/storetest"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

func TestTimedOutWaiter(t *testing.T) {
	s := startServer(t)
	storetest.TimedOutWaiter(t, "redis", s.address, func() bool {
		return s.client.HLen(t.Context(), queueOfX).Val() > 0
	})
}

// A waiter's poll sets the key, and its withdrawal deletes the key before the reply arrives. The
// owner's next acquire must not reenter that hold.
func TestReentryOfWithdrawnWaiter(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	var delayed atomic.Bool
	deliver := make(chan struct{})
	proxy := servers.Proxy(t, func(c *tcpproxy.Conn) {
		c.Forward(s.address, func(chunk tcpproxy.Chunk) bool {
			if key, _ := s.client.Get(ctx, "x").Bytes(); !chunk.FromClient &&
				bytes.HasPrefix(key, []byte("lockd:")) && !delayed.Swap(true) {
				<-deliver
			}
			return true
		})
	})
	b := storetest.Open(t, "redis://"+proxy.Address())
	client, err := lockapi.New(b, lockapi.Options{TTL: time.Minute})
	require.NoError(t, err)
	defer client.Close(ctx)
	mutex := client.Mutex("x").WithReentrantOwner("worker")

	s.client.Set(ctx, "x", "theirs", 0)
	impatient, cancel := context.WithCancel(ctx)
	first := mutex.AcquireAsync(impatient)
	kit.WaitFor(t, "it is in the queue", func() bool { return s.client.HLen(ctx, queueOfX).Val() == 1 })
	s.client.Del(ctx, "x")
	kit.WaitFor(t, "its poll has set the key", delayed.Load)
	cancel()
	_, err = first.Result()
	assert.ErrorIs(t, err, context.Canceled, "the first acquire")
	kit.WaitFor(t, "another client has the key", func() bool { return s.client.SetNX(ctx, "x", "theirs", 0).Val() })

	// Under contention, Go's mutex serves goroutines in turn, so the two acquires interleave.
	busy, stop := context.WithCancel(ctx)
	var stalls sync.WaitGroup
	for range 2 {
		stalls.Go(func() {
			for busy.Err() == nil {
				redis.Stall(b.(*redis.Backend))
			}
		})
	}
	time.AfterFunc(200*time.Millisecond, func() { close(deliver) })
	_, err = mutex.TryAcquire(ctx)
	stop()
	stalls.Wait()
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "while another client has the key")
}
