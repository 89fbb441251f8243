//go:build linux && external

package suite

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi/backend"
	_ "github.com/lockd-io/lockd/lockapi/redis"
	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/test/kit/storetest"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

var redisTime = flag.Duration("time", 0, "how long TestRedisBackend runs; it checks at least one history")

// Histories on redis:// are linearizable, although connections fail in the middle of pipelines
// that several clients share.
func TestRedisBackend(t *testing.T) {
	server := redistest.Start(t, false)
	var cuts cutter
	proxy, err := tcpproxy.Listen("127.0.0.1:0", func(c *tcpproxy.Conn) { c.Forward(server.Address, cuts.hook(c)) })
	require.NoError(t, err)
	defer proxy.Close()
	var backends []backend.Backend
	for range 3 {
		backends = append(backends, storetest.Open(t, "redis://"+proxy.Address()))
	}
	w := inProcess(t, func(ctx context.Context, r *Run) (*jepsen.Result, error) {
		l := &workload.Load{
			Seed: r.Seed, Clients: 96, Time: r.Time, Rest: 20 * time.Millisecond, Backends: backends,
			TTL: 2 * time.Second, Wait: 100 * time.Millisecond, Timeout: 5 * time.Second, RenameEvery: time.Second,
		}
		for group := range 16 { // a process sends one request per name at a time
			l.Names = append(l.Names, workload.Names("mixed", fmt.Sprintf("%d/%d/", r.Seed, group))...)
		}
		return jepsen.RunLoad(ctx, l, jepsen.LoadOptions{}), nil
	})
	operations, grants := 0, 0
	for end := time.Now().Add(*redisTime); operations == 0 || time.Now().Before(end); {
		r := requirePass(t.Context(), t, w, Options{Time: 15 * time.Second})
		require.Positive(t, r.Outcomes["acquire ok"], "grants among %v", r.Outcomes)
		operations += r.Operations
		grants += r.Outcomes["acquire ok"]
	}
	t.Logf("%d operations, %d grants; shared pipelines cut: %d in their requests, %d in their replies",
		operations, grants, cuts.requests.Load(), cuts.replies.Load())
	require.Positive(t, min(cuts.requests.Load(), cuts.replies.Load()), "the run has tested too little")
}

// A cutter resets connections at a random byte of a shared pipeline, or of its replies.
type cutter struct {
	requests, replies atomic.Int64
}

func (c *cutter) hook(conn *tcpproxy.Conn) tcpproxy.Hook {
	var cutsReplies atomic.Bool
	return func(chunk tcpproxy.Chunk) bool {
		if chunk.End {
			return true
		}
		part := chunk.Data[:rand.N(len(chunk.Data))]
		switch {
		case !chunk.FromClient && cutsReplies.Load():
			c.replies.Add(1)
			_, _ = conn.Client.Write(part)
		case !chunk.FromClient || bytes.Count(chunk.Data, []byte("evalsha")) < 2 || rand.N(10) > 0:
			return true
		case rand.N(2) == 0:
			cutsReplies.Store(true)
			return true
		default:
			c.requests.Add(1)
			_, _ = conn.Server.Write(part)
		}
		conn.Close() // unlike a reset, it still delivers the part
		return false
	}
}
