package remote

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport/rpc"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// BenchmarkCycle acquires and releases uncontended locks over one link to a backend that responds
// immediately. It measures the cost of the protocol.
func BenchmarkCycle(b *testing.B) {
	for _, callers := range []int{1, 64, 1024} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) {
			machine := mem.New()
			defer machine.Close()
			l, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(b, err)
			over, err := service.New(machine, service.Options{Node: servingtest.FuncsOf(machine)})
			require.NoError(b, err)
			defer over.Close(context.Background())
			server := rpc.New(&host.Host{Service: over}, rpc.Options{})
			defer server.Close()
			go func() { _ = server.Serve(l) }()
			backend, err := Open([]string{l.Addr().String()}, Options{})
			require.NoError(b, err)
			defer backend.Close()
			ctx := context.Background()
			var next atomic.Int64
			var wg sync.WaitGroup
			b.ReportAllocs()
			b.ResetTimer()
			for i := range callers {
				wg.Go(func() {
					r, err := backend.Do(ctx, api.Command{
						Op: api.OpOpen, Nonce: api.Nonce{Hi: 2, Lo: uint64(i)}, Secret: api.Secret{1}, TTL: api.Hour,
					})
					if err != nil {
						b.Error(err)
						return
					}
					wants := []api.LockSpec{{Name: fmt.Sprint(i), Kind: api.KindLock, Mode: api.Exclusive}}
					c := api.Command{Session: r.Session}
					for next.Add(1) <= int64(b.N) {
						c.Op, c.Specs, c.Grant = api.OpAcquire, wants, 0
						c.Seq++
						c.Mark = c.Seq
						r, err := backend.Do(ctx, c)
						if err != nil || r.Status != api.StatusOK {
							b.Errorf("got %+v, %v; want StatusOK", r, err)
							return
						}
						c.Op, c.Specs, c.Grant = api.OpRelease, nil, r.Grant
						c.Seq++
						c.Mark = c.Seq
						if _, err := backend.Do(ctx, c); err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			wg.Wait()
		})
	}
}
