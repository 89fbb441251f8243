package cluster

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// BenchmarkCycle acquires and releases locks on three nodes in this process, with fsync. Each
// caller uses its own name. One operation is one cycle.
func BenchmarkCycle(b *testing.B) {
	for _, at := range []string{"leader", "follower"} {
		for _, callers := range []int{1, 64, 256, 1024} {
			b.Run(fmt.Sprintf("%s/%d", at, callers), func(b *testing.B) {
				w := newRealCluster(b, 3)
				node := w.leader()
				if at == "follower" {
					node = w.follower()
				}
				patrons := make([]*testSession, callers)
				for i := range patrons {
					patrons[i] = w.open(node, time.Hour)
				}
				b.ReportAllocs()
				b.ResetTimer()
				var (
					left atomic.Int64
					all  sync.WaitGroup
				)
				left.Store(int64(b.N))
				for i, p := range patrons {
					all.Go(func() {
						name := fmt.Sprintf("n/%d", i)
						for left.Add(-1) >= 0 {
							got := w.do(node, p.sliding(p.acquire(name, 0)))
							if got.Status != api.StatusOK {
								b.Errorf("got %+v; want StatusOK", got)
								return
							}
							w.do(node, p.sliding(p.release(got.Grant)))
						}
					})
				}
				all.Wait()
			})
		}
	}
}

// sliding returns c as sent by a client that has received all its responses.
func (p *testSession) sliding(c api.Command) api.Command {
	c.Mark = c.Seq
	return c
}
