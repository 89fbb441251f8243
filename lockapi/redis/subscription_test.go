//go:build external

package redis_test

import (
	"bytes"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/redis"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/storetest"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

func (s *server) awaitChannel(pattern string) {
	s.t.Helper()
	kit.WaitFor(s.t, "the server has a subscriber of "+pattern, func() bool {
		return len(s.client.PubSubChannels(s.t.Context(), pattern).Val()) > 0
	})
}

// One address always leads to the master. The former master stays up as a replica, and keeps its
// subscribers.
//
//fault:redis-subscription-stays-behind
func TestSubscriptionFollowsTheMaster(t *testing.T) {
	t.Parallel()
	for kind, spec := range map[string]lockapi.LockSpec{"writer": lockapi.Exclusive("x"), "reader": lockapi.Shared("x")} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			former, next, ctx := startServer(t), startServer(t), storetest.Context(t)
			var master atomic.Pointer[server]
			master.Store(former)
			proxy := servers.Proxy(t, func(c *tcpproxy.Conn) {
				c.Forward(master.Load().address, func(tcpproxy.Chunk) bool { return true })
			})
			for _, s := range []*server{former, next} {
				require.NoError(t, s.client.Set(ctx, "x", "theirs", 0).Err())
			}
			waiting := storetest.Queue(t, storetest.User(t, "redis://"+proxy.Address(), longTTL).All(spec))
			former.awaitChannel("lockd:released:lockd:*")

			master.Store(next)
			host, port, _ := net.SplitHostPort(next.address)
			require.NoError(t, former.client.Do(ctx, "REPLICAOF", host, port).Err())
			next.awaitChannel("lockd:released:lockd:*")
			if kind == "reader" {
				next.awaitChannel("lockd:released:x")
			}
			next.client.Del(ctx, "x")
			storetest.Granted(t, waiting)
		})
	}
}

// The server's host vanishes without a reset. No reply can say that to a Redlock client, or in a
// Cluster.
//
//fault:redis-subscription-ignores-silence
func TestSilentSubscriptionIsReplaced(t *testing.T) {
	withoutPolls(t)
	usual := *redis.PingInterval
	*redis.PingInterval = 100 * time.Millisecond
	defer func() { *redis.PingInterval = usual }()
	s, ctx := startServer(t), storetest.Context(t)
	var era atomic.Int32
	proxy := servers.Proxy(t, func(c *tcpproxy.Conn) {
		born := era.Load()
		var subscribed atomic.Bool
		c.Forward(s.address, func(chunk tcpproxy.Chunk) bool {
			if chunk.FromClient && bytes.Contains(chunk.Data, []byte("subscribe")) {
				subscribed.Store(true)
			}
			for subscribed.Load() && born < era.Load() && t.Context().Err() == nil {
				time.Sleep(10 * time.Millisecond)
			}
			return true
		})
	})
	g := storetest.Hold(t, storetest.User(t, s.url(), longTTL).Mutex("x"))
	waiting, _ := enqueue(t, s, storetest.User(t, "redis://"+proxy.Address(), longTTL))
	era.Add(1)
	require.NoError(t, g.Release(ctx))
	storetest.Granted(t, waiting)
}

// A subscription that an ACL has refused is tried again.
func TestRefusedSubscriptionIsRetried(t *testing.T) {
	t.Parallel()
	s, ctx := startServer(t), storetest.Context(t)
	require.NoError(t, s.client.Do(ctx, "ACL", "SETUSER", "app", "on", ">p", "~*", "resetchannels", "+@all").Err())
	require.NoError(t, s.client.Set(ctx, "x", "theirs", 0).Err())
	storetest.Queue(t, storetest.User(t, "redis://app:p@"+s.address, longTTL).Mutex("x"))
	kit.WaitFor(t, "the server refuses", func() bool {
		return strings.Contains(s.client.Info(ctx, "errorstats").Val(), "NOPERM")
	})
	require.NoError(t, s.client.Do(ctx, "ACL", "SETUSER", "app", "allchannels").Err())
	s.awaitChannel("lockd:released:lockd:*")
}
