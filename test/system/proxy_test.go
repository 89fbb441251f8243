//go:build system

package system

import (
	"io"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockd-io/lockd/internal/testing/porttest"
)

// startProxy returns the address of a proxy to target. It resets every connection after a random
// time of at most life, in the middle of a message or before the first byte, and counts that.
func startProxy(t *testing.T, target string, life time.Duration, resets *atomic.Int64) (address string) {
	t.Helper()
	return porttest.Serve(t, func(client net.Conn) {
		server, err := net.Dial("tcp", target)
		if err != nil {
			return
		}
		defer server.Close()
		ended := make(chan struct{}, 2)
		for _, pair := range [2][2]net.Conn{{client, server}, {server, client}} {
			go func() {
				_, _ = io.Copy(pair[0], pair[1]) // ends when either side does
				ended <- struct{}{}
			}()
		}
		select {
		case <-time.After(rand.N(life)):
			resets.Add(1)
		case <-ended:
		case <-t.Context().Done():
		}
		_ = client.(*net.TCPConn).SetLinger(0) // a reset, not a normal close
		_ = server.(*net.TCPConn).SetLinger(0)
	})
}
