package etcd

import (
	"bytes"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// assertShown asserts that another process sees the tokens of these holders of a name.
func assertShown(t *testing.T, s *store, name string, holders ...*lockapi.Grant) {
	t.Helper()
	info, err := s.client(t).Inspect(storetest.Context(t), name)
	require.NoError(t, err)
	var held, shown []lockapi.Token
	for _, g := range holders {
		held = append(held, g.TokenOf(name))
	}
	for _, h := range info.Holders {
		shown = append(shown, h.Token)
	}
	assert.ElementsMatch(t, held, shown, name)
}

func setOf(c *lockapi.Client) storetest.AsyncLock {
	return c.All(lockapi.Exclusive("a"), lockapi.Exclusive("b"), lockapi.Exclusive("c"))
}

// A set that waits for a later name has a handoff there, and one that waits for an earlier name
// creates its later keys again.
func TestTokensOfASetAreShown(t *testing.T) {
	for _, blocked := range []string{"none", "a", "b", "c"} {
		t.Run(blocked, func(t *testing.T) {
			s := newStore()
			blocker := storetest.Hold(t, s.client(t).Mutex(blocked))
			waiting := setOf(s.client(t)).AcquireAsync(storetest.Context(t))
			_, err := waiting.Position(storetest.Context(t))
			require.NoError(t, err)
			require.NoError(t, blocker.Release(t.Context()))
			g := storetest.Granted(t, waiting)
			for _, name := range []string{"a", "b", "c"} {
				assertShown(t, s, name, g)
			}
		})
	}
}

func TestTokensOfReadersAreShown(t *testing.T) {
	s := newStore()
	writer, c := storetest.Hold(t, s.client(t).Mutex("x")), s.client(t)
	first, second := storetest.Queue(t, c.All(lockapi.Shared("x"))), storetest.Queue(t, c.All(lockapi.Shared("x")))
	require.NoError(t, writer.Release(t.Context()))
	assertShown(t, s, "x", storetest.Granted(t, first), storetest.Granted(t, second))
}

// The draws for b and c arrive in the opposite order, so the two holds exchange their revisions.
//
//fault:etcd-exchanged-token-not-stored
func TestExchangedTokensAreShown(t *testing.T) {
	s := newStore()
	drawn := make(chan struct{})
	s.lost = func(r *transaction) bool {
		if isDraw(r) && bytes.HasPrefix(r.then[0].KeyBytes(), []byte("b/")) {
			<-drawn
		}
		return false
	}
	arrive := sync.OnceFunc(func() { close(drawn) })
	pending := setOf(s.client(t)).AcquireAsync(storetest.Context(t))
	t.Cleanup(arrive)
	kit.WaitFor(t, "the draw for c", func() bool {
		r, err := s.Get(t.Context(), "c/", clientv3.WithPrefix())
		return err == nil && r.Count == 1 && r.Kvs[0].ModRevision > r.Kvs[0].CreateRevision
	})
	arrive()
	g := storetest.Granted(t, pending)
	assert.Less(t, g.TokenOf("b"), g.TokenOf("c"))
	assertShown(t, s, "b", g)
	assertShown(t, s, "c", g)
}
