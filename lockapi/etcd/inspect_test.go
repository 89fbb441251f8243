package etcd

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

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
		if len(r.then) == 2 && bytes.HasPrefix(r.then[1].KeyBytes(), []byte(drawnKey+"62.")) { // b, in hexadecimal
			<-drawn
		}
		return false
	}
	arrive := sync.OnceFunc(func() { close(drawn) })
	pending := setOf(s.client(t)).AcquireAsync(storetest.Context(t))
	t.Cleanup(arrive)
	kit.WaitFor(t, "the draw for c", func() bool {
		r, err := s.Get(t.Context(), drawnKey+"63.", clientv3.WithPrefix())
		return err == nil && r.Count == 1
	})
	arrive()
	g := storetest.Granted(t, pending)
	assert.Less(t, g.TokenOf("b"), g.TokenOf("c"))
	assertShown(t, s, "b", g)
	assertShown(t, s, "c", g)
}

// Whatever the order of handoffs, local releases and draws, others see each holder's token, and no
// drawn key outlives its hold.
func TestTokensAreShownUnderContention(t *testing.T) {
	synctest.Test(t, contend) // so that predecessorWaitMax does not pass on a slow host
}

func contend(t *testing.T) {
	s, ctx := newStore(), storetest.Context(t)
	processes, other := []*lockapi.Client{s.client(t), s.client(t)}, s.client(t)
	var all sync.WaitGroup
	for worker := range 8 {
		all.Go(func() {
			for range 40 {
				choices := []lockapi.LockSpec{
					lockapi.Exclusive("a"), lockapi.Permits("a/b", 1, 3),
					[]lockapi.LockSpec{lockapi.Shared("c"), lockapi.Shared("c"), lockapi.Exclusive("c")}[rand.N(3)],
				}
				names := []string{"a", "a/b", "c"}
				chosen := rand.Perm(len(names))[:1+rand.N(len(names))]
				var specs []lockapi.LockSpec
				for _, i := range chosen {
					specs = append(specs, choices[i])
				}
				g, err := processes[worker%2].All(specs...).Acquire(ctx)
				if !assert.NoError(t, err) {
					return
				}
				for _, i := range chosen {
					info, err := other.Inspect(ctx, names[i])
					assert.NoError(t, err)
					shown := func(h lockapi.Holder) bool { return h.Token == g.TokenOf(names[i]) }
					assert.True(t, slices.ContainsFunc(info.Holders, shown),
						"%s of %v: %d in %v", names[i], specs, g.TokenOf(names[i]), info.Holders)
				}
				assert.NoError(t, g.Release(ctx))
			}
		})
	}
	all.Wait()
	left, err := s.Get(ctx, drawnKey, clientv3.WithPrefix())
	require.NoError(t, err)
	assert.Empty(t, left.Kvs)
}

// The handoff's revision is too low for the reader by the time that it arrives, so the state
// machine gives it to the set's other name.
//
//fault:etcd-keeps-another-keys-revision
func TestRevisionOfAnotherKeyIsReplaced(t *testing.T) {
	s := newStore()
	b := s.open(t)
	c, writer := join(t, b, lockapi.Options{}), storetest.Hold(t, s.client(t).Mutex("c"))
	reader := storetest.Queue(t, c.All(lockapi.Shared("c")))
	set := storetest.Queue(t, c.All(lockapi.Exclusive("a"), lockapi.Shared("c")))
	b.mu.Lock()
	b.machine.State.RaiseTokenFloor("c", 1000) // as the response to a later acquire does
	b.mu.Unlock()
	require.NoError(t, writer.Release(t.Context()))
	g := storetest.Granted(t, set)
	assertShown(t, s, "a", g)
	assertShown(t, s, "c", g, storetest.Granted(t, reader))
}

func TestTokensAreListed(t *testing.T) {
	s, ctx := newStore(), storetest.Context(t)
	s.opsMax = 8 // several batches
	c, held := s.client(t), make(map[string]lockapi.Token)
	for _, names := range [][]string{{"z", "a"}, {"y", "a/b", "aa"}, {"x", "a.", "é"}} {
		var specs []lockapi.LockSpec
		for _, name := range names {
			specs = append(specs, lockapi.Exclusive(name))
		}
		g := storetest.Hold(t, c.All(specs...))
		for _, name := range names {
			held[name] = g.TokenOf(name)
		}
	}
	listed, err := storetest.List(ctx, s.client(t), "")
	require.NoError(t, err)
	shown := make(map[string]lockapi.Token)
	for _, l := range listed {
		shown[l.Name] = l.Holders[0].Token
	}
	assert.Equal(t, held, shown)
}

// A session reuses its queue keys, and a drawn key remains if someone else has deleted its own.
func TestEarlierDrawnKeyIsIgnored(t *testing.T) {
	s, ctx := newStore(), storetest.Context(t)
	c := s.client(t)
	set := storetest.Granted(t, setOf(c).AcquireAsync(ctx))
	drawn, err := s.Get(ctx, drawnKey+"62.", clientv3.WithPrefix())
	require.NoError(t, err)
	require.NoError(t, set.Release(ctx))
	_, err = s.Put(ctx, string(drawn.Kvs[0].Key), string(drawn.Kvs[0].Value))
	require.NoError(t, err)
	assertShown(t, s, "b", storetest.Hold(t, c.Mutex("b")))
}
