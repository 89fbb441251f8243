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

// A slowReader answers no read before it is released, and counts them.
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

// TestPipelinesTakeTurns: hundreds of connections that send hundreds of commands at once have no more than a
// thousand of them run at a time. Otherwise the commands of other clients would have to wait for the CPU
// behind a million goroutines. A client can still say who it is, which may give it a quota of its own.
func TestPipelinesTakeTurns(t *testing.T) {
	var b *slowReader
	open := func() backend.Backend {
		b = &slowReader{Backend: mem.New(), release: make(chan struct{})}
		return b
	}
	standstillWith(t, open, Options{}, func(t *testing.T, _ *Server, connect func() *talker) {
		for i := range 40 {
			greedy := connect()
			go func() {
				for k := range 100 {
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
		if got := login.ask("AUTH default x"); got != "+OK" {
			t.Errorf("a login at the same time: %s", got)
		}
		close(b.release)
		synctest.Wait()
	})
}

// Scripts that wait until others of the same identity have ended do not keep its other commands from running.
func TestSlowScriptsLeaveRoom(t *testing.T) {
	o, _ := scriptsTaking(time.Minute)
	standstillWith(t, func() backend.Backend { return mem.New() }, o, func(t *testing.T, s *Server, connect func() *talker) {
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
