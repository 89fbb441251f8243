//go:build external

package etcd_test

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/storetest"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

// A lossy proxy can drop the connection instead of forwarding a response.
type lossy struct {
	address, to string
	lose        atomic.Int32 // number of responses to drop
}

func startLossy(t *testing.T, to string) *lossy {
	p := &lossy{to: to}
	p.address = servers.Proxy(t, p.pass).Address()
	return p
}

func (p *lossy) pass(c *tcpproxy.Conn) {
	c.Forward(p.to, func(chunk tcpproxy.Chunk) bool {
		if !chunk.FromClient && !chunk.End && p.lose.Add(-1) >= 0 {
			c.Close()
			return false
		}
		return true
	})
}

// If a response is lost, the acquire finds its existing key, and a release takes effect once. No
// keys remain.
func TestLostResponses(t *testing.T) {
	s, ctx := startServers(t, 1), storetest.Context(t)
	p := startLossy(t, s.members[0].address)
	c, err := lockapi.Open(ctx, "etcd://"+p.address, lockapi.Options{})
	require.NoError(t, err)
	other := storetest.User(t, s.url(), lockapi.Options{})
	for round := range 20 {
		p.lose.Store(1)
		acquire := c.Mutex("x").TryAcquire
		if round%2 == 0 {
			acquire = c.Mutex("x").Acquire
		}
		g, err := acquire(ctx)
		require.NoError(t, err)
		if _, err := other.Mutex("x").TryAcquire(ctx); !errors.Is(err, lockapi.ErrNotAcquired) {
			t.Fatalf("round %d: held by two: %v", round, err)
		}
		p.lose.Store(1)
		require.NoError(t, g.Release(ctx))
		theirs, err := other.Mutex("x").TryAcquire(ctx)
		if err != nil {
			t.Fatalf("round %d: not free after the release: %v", round, err)
		}
		require.NoError(t, theirs.Release(ctx))
	}
	p.lose.Store(0)
	if err := c.Close(ctx); err != nil {
		t.Error(err)
	}
	if left := s.keys(); len(left) > 0 {
		t.Errorf("left: %q", left)
	}
}

// An acquire of a free lock is one transaction, and so is its release. A token is the revision of
// the acquire.
func TestOneTransaction(t *testing.T) {
	s, ctx := startServers(t, 1), storetest.Context(t)
	u := storetest.User(t, s.url(), lockapi.Options{})
	if _, err := u.Mutex("other").Acquire(ctx); err != nil { // opens the session
		t.Fatal(err)
	}
	revision := func() int64 {
		t.Helper()
		r, err := s.client.Get(ctx, "x")
		require.NoError(t, err)
		return r.Header.Revision
	}
	for _, acquire := range []func() (*lockapi.Grant, error){
		func() (*lockapi.Grant, error) { return u.Mutex("x").Acquire(ctx) },
		func() (*lockapi.Grant, error) { return u.Mutex("x").TryAcquire(ctx) },
	} {
		before := revision()
		g, err := acquire()
		if err != nil || int64(g.Token) != before+1 || revision() != before+1 {
			t.Errorf("%+v, %v; revision %d before, %d after", g, err, before, revision())
		}
		if err := g.Release(ctx); err != nil || revision() != before+2 {
			t.Errorf("release: %v, revision %d", err, revision())
		}
	}
}
