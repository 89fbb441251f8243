//go:build system

package redis_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/systemtest/assert"
	"github.com/lockd-io/lockd/jepsen/systemtest/require"
	"github.com/lockd-io/lockd/lockapi"
)

// A lossy proxy can drop the connection instead of forwarding a script's reply.
type lossy struct {
	net.Listener
	to   string
	lose atomic.Int32 // number of replies to drop
}

func startLossy(t *testing.T, to string) *lossy {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	p := &lossy{Listener: l, to: to}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			running.Go(func() { p.pass(client) })
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		running.Wait()
	})
	return p
}

func (p *lossy) pass(client net.Conn) {
	defer client.Close()
	server, err := net.Dial("tcp", p.to)
	if err != nil {
		return
	}
	defer server.Close()
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		defer client.Close()
		_, _ = io.Copy(client, server)
	}()
	request := make([]byte, 1<<16)
	for {
		n, err := client.Read(request)
		if err != nil {
			return
		}
		script := bytes.Contains(bytes.ToLower(request[:n]), []byte("evalsha"))
		if script && p.lose.Add(-1) >= 0 {
			_ = client.Close()
			_, _ = server.Write(request[:n])
			<-answered // the script has run
			return
		}
		if _, err := server.Write(request[:n]); err != nil {
			return
		}
	}
}

// If a reply is lost, the command is retried and gets the lock that it already holds.
func TestLostReplies(t *testing.T) {
	s := startServer(t)
	p, ctx := startLossy(t, s.address), testContext(t)
	c, err := lockapi.Open(ctx, "redis://"+p.Addr().String(), lockapi.Options{})
	require.NoError(t, err)
	defer c.Close(ctx) // closes the connections that the proxy waits for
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

// ended waits until a client knows that a grant is lost.
func ended(t *testing.T, g *lockapi.Grant) {
	t.Helper()
	select {
	case <-g.Context().Done():
	case <-testContext(t).Done():
		t.Fatal("the grant is still valid")
	}
	if cause := context.Cause(g.Context()); !errors.Is(cause, lockapi.ErrLost) {
		t.Errorf("the grant ended because of %v", cause)
	}
}

// renewed waits until the client has renewed the grants past their keys' original expiry.
func renewed(t *testing.T, ttl time.Duration, grants ...*lockapi.Grant) {
	t.Helper()
	later := time.Now().Add(2 * ttl) // within a TTL of such a renewal
	for _, g := range grants {
		require.Eventually(t, "the lock is renewed", func() bool { return !g.Valid() || g.ValidUntil().After(later) })
		if !g.Valid() {
			t.Errorf("%s is lost: %v", g.Name, context.Cause(g.Context()))
		}
	}
}

// A server that restarts empty has lost the locks. The holder finds out, and later tokens are
// higher.
func TestRestart(t *testing.T) {
	s := startServer(t)
	u, ctx := user(t, s.url(), lockapi.Options{TTL: 10 * time.Second}), testContext(t)
	g, err := u.Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	s.stop()
	s.start()
	ended(t, g)
	next, err := u.Mutex("x").Acquire(ctx)
	if err != nil || next.Token <= g.Token {
		t.Errorf("%+v, %v; want a token greater than %d", next, err, g.Token)
	}
}

// If one key is lost, the client is notified that the dependent grant is lost. Its other grants
// remain.
func TestLossOfOneKey(t *testing.T) {
	s := startServer(t)
	u, ctx := user(t, s.url(), lockapi.Options{TTL: 10 * time.Second}), testContext(t)
	kept, err := u.Mutex("kept").Acquire(ctx)
	require.NoError(t, err)
	both, err := u.All(lockapi.Exclusive("a"), lockapi.Exclusive("b")).Acquire(ctx)
	require.NoError(t, err)
	s.client.Set(ctx, "b", "theirs", 0)
	ended(t, both)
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

// A lock lasts as long as its client renews it, and expires soon after the renewals stop.
func TestKeyExpiry(t *testing.T) {
	s := startServer(t)
	b, ctx := open(t, s.url()), testContext(t)
	const ttl = 10 * time.Second
	c, err := lockapi.New(b, lockapi.Options{TTL: ttl})
	require.NoError(t, err)
	g, err := c.Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	for later := time.Now().Add(2 * ttl); !g.ValidUntil().After(later); time.Sleep(50 * time.Millisecond) { // see renewed
		if s.client.Exists(ctx, "x").Val() == 0 && g.Valid() {
			t.Fatal("the key has ended before the grant")
		}
		if !g.Valid() {
			t.Fatal("the grant has ended although its client renews it")
		}
	}
	other := user(t, s.url(), lockapi.Options{})
	waiting := other.Mutex("x").AcquireAsync(ctx)
	if err := b.Close(); err != nil { // as if the process had died
		t.Fatal(err)
	}
	if next, err := waiting.Result(); err != nil || next.Token <= g.Token {
		t.Errorf("%+v, %v; want a token greater than %d", next, err, g.Token)
	}
	_ = c.Close(ctx)
}
