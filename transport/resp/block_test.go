package resp

import (
	"context"
	"maps"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
)

// awaits waits until the given number of clients are blocked on keys.
func awaits(t *testing.T, s *server, clients int) {
	t.Helper()
	kit.WaitFor(t, "clients to wait", func() bool {
		s.hub.waiters.mu.Lock()
		defer s.hub.waiters.mu.Unlock()
		all := make(map[*waiter]struct{})
		for _, of := range s.hub.waiters.awaited {
			maps.Copy(all, of)
		}
		return len(all) == clients
	})
}

// Shutdown does not wait for indefinitely blocked clients.
func TestShutdownWithWaiters(t *testing.T) {
	b := newBackend(t)
	s, address := serveBackend(t, b, options{Follow: newFeed().follow})
	c := dial(t, address)
	c.send("BLPOP queue 0\r\n")
	awaits(t, s, 1)
	ctx, cancel := context.WithTimeout(context.Background(), kit.WaitTimeout)
	defer cancel()
	assert.NoError(t, s.Shutdown(ctx))
	c.wantReplies("closed")
}

// A disconnect after BLPOP and a full pipeline is noticed, although the node has stopped reading.
func TestFullPipelineThatWaits(t *testing.T) {
	inBubble(t, options{}, func(t *testing.T, connect func() *testClient) {
		c := connect()
		go func() { _, _ = c.Write([]byte("BLPOP queue 0\r\n" + strings.Repeat("PING\r\n", 2*pipelineMax))) }()
		c.wantReplies("closed")
	})
}

// As in Redis, a key of another type does not wake a blocked client.
func TestBlockedPopWaitsForList(t *testing.T) {
	for _, command := range []string{"blpop k 5", "blmove k other left left 5"} {
		state := (*mem.Backend)(nil)
		open := func() backend.Backend { state = mem.New(); return state }
		o := options{Follow: func() (changeStream, error) { return state.Follow(0) }}
		inBubbleOver(t, open, o, func(_ *testing.T, connect func() *testClient) {
			c := connect()
			c.send(command + "\r\n")
			synctest.Wait()
			connect().want("set k v", "+OK")
			c.wantReplies("null array")
		})
	}
}
