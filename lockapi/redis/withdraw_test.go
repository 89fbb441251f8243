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

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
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

// An acquire of two locks reenters one, and is abandoned while it asks Redis for the other. If it
// still counted as a holder, the owner's release would leave the first lock held.
func TestAbandonedAcquireLeavesReenteredHold(t *testing.T) {
	for name, stuckAt := range map[string]int64{"first request": 1, "waiter's poll": 2} {
		t.Run(name, func(t *testing.T) {
			s, ctx := startServer(t), storetest.Context(t)
			var requests atomic.Int64
			proxy := servers.Proxy(t, func(c *tcpproxy.Conn) {
				c.Forward(s.address, func(chunk tcpproxy.Chunk) bool {
					asks := chunk.FromClient && bytes.Contains(chunk.Data, []byte("lockd:queue:second"))
					return !asks || requests.Add(1) < stuckAt
				})
			})
			b := storetest.Open(t, "redis://"+proxy.Address())
			opened, err := b.Do(ctx, api.Command{
				Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.Duration(time.Minute),
			})
			require.NoError(t, err)
			do := func(ctx context.Context, seq api.Seq, c api.Command) api.Result {
				c.Session, c.Seq, c.Mark = opened.Session, seq, 1
				r, _ := b.Do(ctx, c)
				return r
			}
			first := api.Command{Op: api.OpAcquire, Specs: []api.LockSpec{backend.Exclusive("first")}, Owner: "worker"}
			both := first
			both.Specs = []api.LockSpec{first.Specs[0], backend.Exclusive("second")}
			both.Wait = api.Duration(time.Minute)
			require.EqualValues(t, 1, do(ctx, 1, first).Count)
			s.client.Set(ctx, "second", "theirs", 0)

			impatient, cancel := context.WithCancel(ctx)
			var acquiring sync.WaitGroup
			acquiring.Go(func() { do(impatient, 2, both) })
			kit.WaitFor(t, "its request is stuck", func() bool { return requests.Load() >= stuckAt })
			cancel()
			acquiring.Wait()
			require.Equal(t, api.StatusOK, do(ctx, 3, api.Command{Op: api.OpAbandon, Target: 2}).Status)
			assert.EqualValues(t, 2, do(ctx, 4, first).Count)
		})
	}
}
