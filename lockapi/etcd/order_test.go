package etcd

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// forEachPlacement runs a test whose clients have a process each, and then share one.
func forEachPlacement(t *testing.T, test func(t *testing.T, s *store, client func() *lockapi.Client)) {
	t.Run("several processes", func(t *testing.T) {
		s := newStore()
		test(t, s, func() *lockapi.Client { return s.client(t) })
	})
	t.Run("one process", func(t *testing.T) {
		s := newStore()
		b := s.open(t)
		test(t, s, func() *lockapi.Client { return join(t, b, lockapi.Options{}) })
	})
}

// awaitQueue waits until a name has n keys.
func (s *store) awaitQueue(t *testing.T, name string, n int) {
	t.Helper()
	kit.WaitFor(t, "the keys of "+name, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(s.find([]byte(name+"/"), []byte(name+"0"))) == n
	})
}

func bAndA(c *lockapi.Client) *lockapi.All {
	return c.All(lockapi.Exclusive("b"), lockapi.Exclusive("a"))
}

// A set leaves b to the holder of a. It keeps its position for a, and then queues for b again.
//
//fault:set-aside-is-granted
func TestSetQueuesInOrder(t *testing.T) {
	forEachPlacement(t, func(t *testing.T, s *store, client func() *lockapi.Client) {
		ctx, ordered := storetest.Context(t), client()
		a := storetest.Hold(t, ordered.Mutex("a"))
		set := storetest.Queue(t, bAndA(client()))
		laterA := storetest.Queue(t, client().Mutex("a"))
		b := storetest.Hold(t, ordered.Mutex("b"))
		earlierB := storetest.Queue(t, client().Mutex("b"))
		require.NoError(t, a.Release(ctx))
		s.awaitQueue(t, "b", 3)
		laterB := storetest.Queue(t, client().Mutex("b"))
		require.NoError(t, b.Release(ctx))
		b = storetest.Granted(t, earlierB)
		require.NoError(t, b.Release(ctx))
		both := storetest.Granted(t, set)
		assert.Greater(t, both.TokenOf("a"), a.Token)
		assert.Greater(t, both.TokenOf("b"), b.Token)
		require.NoError(t, both.Release(ctx))
		assert.Greater(t, storetest.Granted(t, laterA).Token, both.TokenOf("a"))
		assert.Greater(t, storetest.Granted(t, laterB).Token, both.TokenOf("b"))
	})
}

// A set lacks a only once its owner has released that, and must give up b then.
func TestSetStepsAsideAfterReentry(t *testing.T) {
	forEachPlacement(t, func(t *testing.T, _ *store, client func() *lockapi.Client) {
		ctx, owner, ordered := storetest.Context(t), client(), client()
		a := storetest.Hold(t, owner.Mutex("a").WithReentrantOwner("o"))
		b := storetest.Hold(t, client().Mutex("b"))
		nextA := storetest.Queue(t, ordered.Mutex("a"))
		set := storetest.Queue(t, bAndA(owner).WithReentrantOwner("o"))
		require.NoError(t, a.Release(ctx))
		a = storetest.Granted(t, nextA)
		require.NoError(t, b.Release(ctx))
		require.NoError(t, storetest.Hold(t, ordered.Mutex("b")).Release(ctx))
		require.NoError(t, a.Release(ctx))
		storetest.Granted(t, set)
	})
}

// A set gives up while its new key is in flight. That key must not stay.
func TestSetGivesUpWhileRejoining(t *testing.T) {
	s, ctx := newStore(), storetest.Context(t)
	a := storetest.Hold(t, s.client(t).Mutex("a"))
	waiting, giveUp := context.WithCancel(ctx)
	defer giveUp()
	b := s.open(t)
	bAndA(join(t, b, lockapi.Options{})).AcquireAsync(waiting)
	s.awaitQueue(t, "a", 2)
	s.awaitQueue(t, "b", 0)
	sent, arrive := make(chan struct{}), make(chan struct{})
	s.mu.Lock()
	s.lost = func(txn *transaction) bool {
		if len(txn.then) > 0 && txn.then[0].IsPut() && txn.then[0].KeyBytes()[0] == 'b' {
			close(sent)
			<-arrive
		}
		return false
	}
	s.mu.Unlock()
	require.NoError(t, a.Release(ctx))
	<-sent
	giveUp()
	s.awaitQueue(t, "a", 0)
	close(arrive)
	kit.WaitFor(t, "the backend to forget the set", func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		return len(b.keys)+len(b.names) == 0
	})
	s.awaitQueue(t, "b", 0)
}

// Programs take random locks, either at once or in the order of their names. All of them finish.
func TestOrderlyProgramsFinish(t *testing.T) {
	s, ctx := newStore(), storetest.Context(t)
	specs := [][]lockapi.LockSpec{
		{lockapi.Exclusive("a")}, {lockapi.Exclusive("b"), lockapi.Shared("b")},
		{lockapi.Permits("c", 1, 2), lockapi.Permits("c", 2, 2)}, {lockapi.Exclusive("d")},
	}
	var used [4]atomic.Int64 // in halves of a lock
	use := func(taken []lockapi.LockSpec, sign int64) {
		for _, spec := range taken {
			halves := int64(2)
			if spec == specs[1][1] {
				continue
			} else if spec == specs[2][0] {
				halves = 1
			}
			assert.LessOrEqual(t, used[spec.Name[0]-'a'].Add(sign*halves), int64(2), spec.Name)
		}
	}
	processes := []*Backend{s.open(t), s.open(t), s.open(t)}
	var all sync.WaitGroup
	for i := range 9 {
		c := join(t, processes[i%len(processes)], lockapi.Options{})
		all.Go(func() {
			for range kit.Size(300, 30) {
				var wanted []lockapi.LockSpec
				for _, n := range slices.Sorted(slices.Values(rand.Perm(4)[:1+rand.N(4)])) {
					wanted = append(wanted, specs[n][rand.N(len(specs[n]))])
				}
				var grants []*lockapi.Grant
				for some := range slices.Chunk(wanted, []int{1, len(wanted)}[rand.N(2)]) {
					g, err := c.All(some...).Acquire(ctx)
					if !assert.NoError(t, err) {
						return
					}
					grants = append(grants, g)
				}
				use(wanted, 1)
				_, err := c.Inspect(ctx, wanted[0].Name)
				assert.NoError(t, err)
				use(wanted, -1)
				for _, g := range grants {
					assert.NoError(t, g.Release(ctx))
				}
			}
		})
	}
	all.Wait()
}
