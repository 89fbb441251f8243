package resp

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// A slowReader counts reads and holds them until it is released.
type slowReader struct {
	backend.Backend
	reads   atomic.Int64
	release chan struct{}
}

func (b *slowReader) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	b.reads.Add(1)
	<-b.release
	return b.Backend.Inspect(ctx, q)
}

// When thousands of connections send commands, only about a thousand run concurrently. Otherwise
// other clients would wait for the CPU behind all of them. A client can still authenticate, which
// might give it its own quota.
func TestConnectionsTakeTurns(t *testing.T) {
	var b *slowReader
	open := func() backend.Backend {
		b = &slowReader{Backend: mem.New(), release: make(chan struct{})}
		return b
	}
	inBubbleWith(t, open, options{}, func(t *testing.T, _ *server, connect func() *testClient) {
		for i := range 1200 {
			greedy := connect()
			go func() {
				for k := range 2 {
					if _, err := fmt.Fprintf(greedy, "GET k%d-%d\r\n", i, k); err != nil {
						return
					}
				}
			}()
		}
		synctest.Wait()
		if n := b.reads.Load(); n < 500 || n > 1024 {
			t.Errorf("%d commands run at a time", n)
		}
		login := connect()
		_ = login.SetDeadline(time.Now().Add(time.Minute))
		login.want("AUTH default x", "+OK")
		close(b.release)
		synctest.Wait()
	})
}

// Scripts that wait for their identity's other scripts do not block its other commands.
func TestSlowScriptsLeaveRoom(t *testing.T) {
	o, _ := scriptsTaking(time.Minute)
	inBubbleWith(t, func() backend.Backend { return mem.New() }, o,
		func(t *testing.T, s *server, connect func() *testClient) {
			slow, other := connect(), connect()
			slow.ask(`EVAL "return 1" 0`)
			for c := range s.conns {
				for range 1<<10 - 2 {
					c.account.Running.Enter()
				}
				break
			}
			if _, err := fmt.Fprint(slow, `EVAL "return 2" 0`, "\r\n", `EVAL "return 3" 0`, "\r\n"); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			began := time.Now()
			if got := other.ask("GET k"); got != "null" || time.Since(began) > 0 {
				t.Errorf("%s after %v", got, time.Since(began))
			}
		})
}
