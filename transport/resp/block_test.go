package resp

import (
	"context"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/systemtest/assert"
	"github.com/lockd-io/lockd/jepsen/systemtest/require"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// awaits waits until the given number of clients are blocked on keys.
func awaits(t *testing.T, s *Server, clients int) {
	t.Helper()
	require.Eventually(t, "clients to wait", func() bool {
		s.hub.mu.Lock()
		defer s.hub.mu.Unlock()
		all := make(map[*waiter]struct{})
		for _, of := range s.hub.awaited {
			maps.Copy(all, of)
		}
		return len(all) == clients
	})
}

// Shutdown does not wait for indefinitely blocked clients.
func TestShutdownWithWaiters(t *testing.T) {
	b := mem.New()
	t.Cleanup(func() { _ = b.Close() })
	s, address := serveBackend(t, b, Options{Follow: newFeed().follow})
	c := dial(t, address)
	_, err := c.Write([]byte("BLPOP queue 0\r\n"))
	require.NoError(t, err)
	awaits(t, s, 1)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	assert.NoError(t, s.Shutdown(ctx))
	if got := c.readReply(); got != "closed" {
		t.Errorf("the client got %s", got)
	}
}

// A disconnect after BLPOP and a full pipeline is noticed, although the node has stopped reading.
func TestFullPipelineThatWaits(t *testing.T) {
	inBubble(t, Options{}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		go func() { _, _ = c.Write([]byte("BLPOP queue 0\r\n" + strings.Repeat("PING\r\n", 2*pipelineMax))) }()
		if got := c.readReply(); got != "closed" {
			t.Error(got)
		}
	})
}
