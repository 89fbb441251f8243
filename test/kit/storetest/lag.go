package storetest

import (
	"bytes"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

// A Lag delays servers' responses as distance does: in order, and without delaying each other. The
// zero value does not delay them.
type Lag struct{ delay atomic.Int64 }

// Set sets the delay of the responses that are sent from now on.
func (l *Lag) Set(d time.Duration) { l.delay.Store(int64(d)) }

// Proxy returns an address at which a server responds with this lag.
func (l *Lag) Proxy(t *testing.T, server string) string {
	return servers.Proxy(t, func(c *tcpproxy.Conn) {
		type response struct {
			due  time.Time
			data []byte
		}
		responses := make(chan response, 1024)
		var writer sync.WaitGroup
		writer.Go(func() {
			for r := range responses {
				time.Sleep(time.Until(r.due))
				_, _ = c.Client.Write(r.data)
			}
		})
		c.Forward(server, func(chunk tcpproxy.Chunk) bool {
			if chunk.FromClient || chunk.End {
				return true
			}
			responses <- response{time.Now().Add(time.Duration(l.delay.Load())), bytes.Clone(chunk.Data)}
			return false
		})
		close(responses)
		writer.Wait()
	}).Address()
}
