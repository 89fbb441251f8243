//go:build root

package system

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

// A holder that has begun to listen is recalled by whichever leader queues the next request, even
// one that knows of the holder only from a snapshot.
func TestRecallOutlivesNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "--snapshot-interval", "100ms", "--trailing-logs", "1")
	options := lockapi.Options{TTL: time.Minute}
	holder, other := c.client(t, options), c.client(t, options)
	recallAfter := func(name string, fail func()) {
		held, err := holder.Mutex(name).Acquire(t.Context())
		require.NoError(t, err)
		wanted := held.Wanted()
		kit.WaitFor(t, "the holder listens", func() bool { return c.show(name).Holders[0].Listens })
		fail()
		waiter := other.Mutex(name).AcquireAsync(t.Context())
		kit.WaitFor(t, "the holder is recalled after "+name, func() bool {
			select {
			case <-wanted:
				return true
			default:
				return false
			}
		})
		require.NoError(t, held.Release(t.Context()))
		_, err = waiter.Result()
		require.NoError(t, err)
	}
	recallAfter("an election", func() {
		leader := c.leader()
		leader.Kill()
		leader.boot()
	})
	recallAfter("a restart", func() {
		listening := statusOf(t, c.leader().Address).AppliedIndex
		for _, n := range c.nodes {
			kit.WaitFor(t, n.ID+" has a snapshot with the listener", func() bool {
				require.NoError(t, cycle(t.Context(), other.Mutex("other").Acquire))
				return n.hasSnapshot(listening)
			})
		}
		c.all().Kill()
		c.bootAll()
	})
}
