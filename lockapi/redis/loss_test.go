//go:build external

package redis_test

import (
	"bytes"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/storetest"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

// A lossy proxy can drop the connection instead of forwarding a script's reply.
type lossy struct {
	address, to string
	lose        atomic.Int32 // number of replies to drop
}

func startLossy(t *testing.T, to string) *lossy {
	p := &lossy{to: to}
	p.address = servers.Proxy(t, p.pass).Address()
	return p
}

func (p *lossy) pass(c *tcpproxy.Conn) {
	lost := false
	c.Forward(p.to, func(chunk tcpproxy.Chunk) bool {
		switch {
		case !chunk.FromClient:
		case lost:
			return false // the server's side stays open until the script has run
		case bytes.Contains(bytes.ToLower(chunk.Data), []byte("evalsha")) && p.lose.Add(-1) >= 0:
			lost = true
			_ = c.Client.Close()
		}
		return true
	})
}

// If a reply is lost, the command is retried and gets the lock that it already holds. A
// release then finds no key, which is no loss.
//
//fault:redis-unanswered-release-is-lost
func TestLostReplies(t *testing.T) {
	s := startServer(t)
	p, ctx := startLossy(t, s.address), storetest.Context(t)
	c, err := lockapi.Open(ctx, "redis://"+p.address, lockapi.Options{})
	require.NoError(t, err)
	defer c.Close(ctx)
	for range 10 {
		g, err := c.Mutex("x").TryAcquire(ctx) // loads the script
		require.NoError(t, err)
		p.lose.Store(1)
		require.NoError(t, g.Release(ctx))
		p.lose.Store(1)
	}
	if left := p.lose.Load(); left > 1 {
		t.Errorf("%d answers were not lost", left)
	}
	p.lose.Store(0)
}

// renewed waits until the client has renewed the grants past their keys' original expiry.
func renewed(t *testing.T, ttl time.Duration, grants ...*lockapi.Grant) {
	t.Helper()
	later := time.Now().Add(2 * ttl) // within a TTL of such a renewal
	for _, g := range grants {
		kit.WaitFor(t, "the lock is renewed", func() bool { return !g.Valid() || g.ValidUntil().After(later) })
		if !g.Valid() {
			t.Errorf("%s is lost: %v", g.Name, g.Err())
		}
	}
}

// A server that restarts empty has lost the locks. The holder finds out, and later tokens are
// higher.
func TestRestart(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	u, ctx := storetest.User(t, s.url(), lockapi.Options{TTL: 10 * time.Second}), storetest.Context(t)
	g, err := u.Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	s.stop()
	s.start()
	storetest.AwaitLost(t, g)
	next, err := u.Mutex("x").Acquire(ctx)
	if err != nil || next.Token <= g.Token {
		t.Errorf("%+v, %v; want a token greater than %d", next, err, g.Token)
	}
}

// If one key is lost, the client is notified that the dependent grant is lost. Its other grants
// remain.
func TestLossOfOneKey(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	u, ctx := storetest.User(t, s.url(), lockapi.Options{TTL: 10 * time.Second}), storetest.Context(t)
	kept, err := u.Mutex("kept").Acquire(ctx)
	require.NoError(t, err)
	both, err := u.All(lockapi.Exclusive("a"), lockapi.Exclusive("b")).Acquire(ctx)
	require.NoError(t, err)
	s.client.Set(ctx, "b", "theirs", 0)
	storetest.AwaitLost(t, both)
	if g, err := u.Mutex("a").Acquire(ctx); err != nil {
		t.Errorf("its other name is not free: %v", err)
	} else if err := g.Release(ctx); err != nil { // a response after the loss
		t.Error(err)
	}
	if value := s.client.Get(ctx, "b").Val(); value != "theirs" || !kept.Valid() {
		t.Errorf("the key is %q now, and the other grant is valid: %v", value, kept.Valid())
	}
	assert.NoError(t, kept.Release(ctx))
}

func TestKeyExpiry(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	storetest.Expiry(t, s.url(), func() bool { return s.client.Exists(t.Context(), "x").Val() > 0 })
}
