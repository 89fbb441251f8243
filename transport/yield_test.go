package transport

import (
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/internal/gate"
)

// A readyConn never blocks.
type readyConn struct{ net.Conn }

func (readyConn) Read(b []byte) (int, error)  { return len(b), nil }
func (readyConn) Write(b []byte) (int, error) { return len(b), nil }

// Many connections become ready at once, as when a new leader is announced. The test's goroutine
// stands for Raft, and counts how often it gets the CPU before they are done.
func TestClientsYieldToTheRestOfTheProcess(t *testing.T) {
	const clients = 3200
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	for _, use := range []func(*conn, []byte) (int, error){(*conn).Read, (*conn).Write} {
		synctest.Test(t, func(t *testing.T) {
			p, ready := &Port{turnstile: gate.NewTurnstile(1)}, make(chan struct{})
			var done atomic.Int32
			for range clients {
				go func() {
					<-ready
					_, _ = use(&conn{replay: replay{Conn: readyConn{}}, port: p}, make([]byte, 1))
					done.Add(1)
				}()
			}
			synctest.Wait()
			close(ready)
			turns := 0
			for ; done.Load() < clients; turns++ {
				runtime.Gosched()
			}
			require.Greater(t, turns, clients/128)
		})
	}
}
