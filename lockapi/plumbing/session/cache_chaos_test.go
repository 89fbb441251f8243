package session_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// TestCacheChaos is TestChaos with three caching clients and an ordinary one. Their TTLs are
// shorter or much longer than the recall timeout, so that either lease can be the one that ends a
// hold.
func TestCacheChaos(t *testing.T) {
	for seed := range kit.Size[uint64](16, 4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				c := cacheChaos{&chaos{t: t, w: w, rng: rand.New(rand.NewPCG(seed, 1)), holders: map[string][]holding{}},
					new(sync.Map)}
				c.run(2 * time.Minute)
			})
		})
	}
}

type cacheChaos struct {
	*chaos
	tokens *sync.Map // all that were used
}

func (c cacheChaos) run(d time.Duration) {
	ctx, cancel := context.WithTimeout(c.t.Context(), d)
	defer cancel()
	var wg sync.WaitGroup
	for n := range 4 {
		o := lockapi.Options{TTL: []time.Duration{2 * time.Second, ttl, time.Minute, time.Minute}[c.n(4)], Label: "chaos"}
		if c.n(2) == 0 {
			o.OnWarning = c.warned
		}
		client := c.client(o)
		for range 2 {
			wg.Go(func() {
				for ctx.Err() == nil {
					c.burst(ctx, client, n > 0)
					c.sleep(ctx, c.some(ttl))
					if c.n(20) == 0 {
						c.w.Stall(c.some(ttl)) // as if there were no leader
					}
				}
			})
		}
	}
	wg.Wait()
	for _, l := range c.w.Lines {
		l.Heal()
	}
	time.Sleep(2 * time.Minute)
	for name := range c.holders {
		c.w.WantIdle(name)
	}
	local := uint64(0)
	for n, client := range c.w.Clients {
		c.w.WantWindowKept(c.w.Lines[n])
		require.Zero(c.t, client.CacheStats().Cached, "a grant is still in the cache")
		local += client.CacheStats().LocalAcquires
	}
	require.Positive(c.t, local, "no acquire was local: nothing was tested")
}

func (c cacheChaos) warned(w lockapi.Warning) {
	for _, g := range w.Grants {
		g.Done()
	}
}

// burst takes one lock many times in a row.
func (c cacheChaos) burst(ctx context.Context, client *lockapi.Client, caches bool) {
	rw := client.RWMutex(fmt.Sprintf("lock %d", c.n(5)))
	if caches {
		rw = rw.WithCache(10*time.Millisecond + c.some(3*ttl))
	}
	acquire := []sessiontest.Acquiring{rw.Acquire, rw.Acquire, rw.TryAcquire, rw.RAcquire}[c.n(4)]
	for range 1 + c.n(30) {
		if g := c.take(ctx, acquire); g != nil {
			c.use(ctx, client, g)
		}
	}
}

// take returns nil if the acquire fails.
func (c cacheChaos) take(ctx context.Context, acquire sessiontest.Acquiring) *lockapi.Grant {
	ctx, cancel := context.WithTimeout(ctx, time.Millisecond+c.some(6*ttl))
	defer cancel()
	g, err := acquire(ctx)
	if err != nil {
		if !errors.Is(err, lockapi.ErrNotAcquired) && !errors.Is(err, lockapi.ErrDeadlock) {
			c.allowed(ctx, err)
		}
		return nil
	}
	if _, again := c.tokens.LoadOrStore(g.Token, nil); again {
		c.t.Errorf("token %d is used twice", g.Token)
	}
	c.enter(g, nil)
	return g
}

// use does something with a hold, and releases it.
func (c cacheChaos) use(ctx context.Context, client *lockapi.Client, g *lockapi.Grant) {
	ctx, cancel := context.WithTimeout(ctx, c.some(ttl))
	defer cancel()
	var calls sync.WaitGroup
	switch first := g; c.n(24) {
	case 0:
		g = c.convert(ctx, g)
	case 1:
		calls.Go(func() { _ = first.Store(ctx, "value") })
	case 2:
		calls.Go(func() { _ = first.Release(ctx) })
		calls.Go(func() { first.Wanted(); first.ValidUntil() })
	case 3, 4:
		calls.Go(func() { <-first.Done() })
	case 5:
		inner := client.Mutex(fmt.Sprintf("inner %d", c.n(2))).WithCache(ttl)
		if nested := c.take(kit.GrantContext(g), inner.Acquire); nested != nil {
			_ = nested.Release(ctx)
		}
	case 6:
		c.sleep(kit.GrantContext(g), c.some(2*ttl))
	case 7, 8, 9, 10:
		c.sleep(ctx, c.some(time.Second))
	}
	if err := g.Release(ctx); err != nil {
		c.allowed(ctx, err)
	}
	calls.Wait()
	if g.Valid() || kit.GrantContext(g).Err() == nil {
		c.t.Errorf("token %d is valid after its release", g.Token)
	}
}
