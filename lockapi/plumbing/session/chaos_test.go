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

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// poolSize is the limit of the semaphores.
const poolSize = 4

// TestChaos runs clients with faulty connections and drifting clocks, which contend for a few locks
// and permits for many virtual minutes. Two clients must not consider the same lock valid unless it
// is shared, tokens must increase, and no lock may remain held once the connections heal. A failure
// prints the seed.
func TestChaos(t *testing.T) {
	for seed := range kit.Size[uint64](12, 4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				c := &chaos{t: t, w: w, rng: rand.New(rand.NewPCG(seed, 0)), holders: map[string][]holding{}}
				c.run(5 * time.Minute)
			})
		})
	}
}

type chaos struct {
	t *testing.T
	w *world

	mu      sync.Mutex // guards the fields below
	rng     *rand.Rand
	holders map[string][]holding // grants that clients have received
	granted int
}

func (c *chaos) n(n int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rng.IntN(n)
}

// some returns a random duration up to most, usually short.
func (c *chaos) some(most time.Duration) time.Duration {
	d := time.Duration(c.n(int(most)))
	for range c.n(4) {
		d /= 10
	}
	return d
}

func (c *chaos) run(d time.Duration) {
	ctx, cancel := context.WithTimeout(c.t.Context(), d)
	defer cancel()
	var wg sync.WaitGroup
	for range 4 {
		client := c.client(lockapi.Options{TTL: ttl, Label: "chaos"})
		for range 3 {
			wg.Go(func() {
				for ctx.Err() == nil {
					c.work(ctx, client)
				}
			})
		}
	}
	wg.Wait()
	for _, l := range c.w.Lines {
		l.Heal()
	}
	time.Sleep(3 * ttl)
	for name := range c.holders {
		c.w.WantIdle(name)
	}
	for _, l := range c.w.Lines {
		c.w.WantWindowKept(l)
	}
	if c.granted < 20 {
		c.t.Errorf("only %d grants: nothing was tested", c.granted)
	}
}

// client has a faulty line, and a clock that is slewed by up to 1/12, chrony's limit.
func (c *chaos) client(o lockapi.Options) *lockapi.Client {
	w := c.w
	l := &sessiontest.Line{Backend: w.Machine.Another()}
	drift := time.Duration(c.n(2*83_333+1) - 83_333)
	client, err := sessiontest.NewClient(o, l, func() time.Duration {
		now := w.Now()
		return now + now/1_000_000*drift
	})
	require.NoError(c.t, err)
	w.Clients, w.Lines = append(w.Clients, client), append(w.Lines, l)
	var mu sync.Mutex
	var bad int // how many messages in ten are affected
	var until time.Time
	mood := func() int {
		mu.Lock()
		defer mu.Unlock()
		if time.Now().After(until) {
			bad, until = c.n(11), time.Now().Add(c.some(2*ttl))
		}
		return bad
	}
	l.Behave(func(ctx context.Context, cmd api.Command, pass sessiontest.Pass) (api.Result, error) {
		if c.n(10) >= mood() {
			return pass()
		}
		wait := func() bool { return c.sleep(ctx, c.some(ttl)) }
		switch c.n(5) {
		case 0: // lost
			wait()
			return api.Result{}, sessiontest.ErrLine
		case 1: // late, both ways
			if !wait() {
				return api.Result{}, sessiontest.ErrLine
			}
			r, err := pass()
			if !wait() {
				return api.Result{}, sessiontest.ErrLine
			}
			return r, err
		case 2: // arrives, the response is lost
			_, _ = pass()
			wait()
			return api.Result{}, sessiontest.ErrLine
		case 3: // arrives long after the client gave up on it
			go func() {
				time.Sleep(c.some(ttl))
				_, _ = pass()
			}()
			wait()
			return api.Result{}, sessiontest.ErrLine
		default: // never sent
			wait()
			return api.Result{}, lockapi.ErrUnavailable
		}
	}, func(api.Outcome) bool {
		if c.n(10) >= mood() {
			return true
		}
		time.Sleep(c.some(ttl / 2))
		return c.n(2) == 0
	})
	return client
}

func (c *chaos) sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// handle returns a random lock, semaphore or All to acquire.
func (c *chaos) handle(client *lockapi.Client, maxHold time.Duration) sessiontest.Acquiring {
	lock, pool := fmt.Sprintf("lock %d", c.n(3)), fmt.Sprintf("pool %d", c.n(2))
	switch c.n(5) {
	case 0:
		return client.RWMutex(lock).WithMaxHold(maxHold).RAcquire
	case 1:
		return sessiontest.PermitsOf(client.Semaphore(pool, poolSize).WithMaxHold(maxHold), 1+c.n(poolSize))
	case 2:
		other := lockapi.Shared(fmt.Sprintf("other %d", c.n(2)))
		return client.All(lockapi.Exclusive(lock), lockapi.Permits(pool, 1+c.n(poolSize), poolSize),
			other).WithMaxHold(maxHold).Acquire
	default:
		return client.Mutex(lock).WithMaxHold(maxHold).Acquire
	}
}

// work acquires something and holds it for a while.
func (c *chaos) work(ctx context.Context, client *lockapi.Client) {
	maxHold := time.Duration(0)
	bounded := c.n(3) == 0
	if bounded {
		maxHold = sessiontest.MarginOf(0) + 1 + c.some(ttl)
	}
	acquire := c.handle(client, maxHold)
	ctx, cancel := context.WithTimeout(ctx, c.some(3*ttl))
	defer cancel()
	g, err := acquire(ctx)
	if err != nil {
		c.allowed(ctx, err)
		c.sleep(ctx, 100*time.Millisecond)
		return
	}
	c.enter(g, nil)
	c.sleep(kit.GrantContext(g), c.some(ttl))
	for c.n(3) == 0 {
		g = c.convert(ctx, g)
		c.sleep(kit.GrantContext(g), c.some(ttl))
	}
	if c.n(4) == 0 {
		_ = g.Extend(ctx, sessiontest.MarginOf(0)+1+c.some(ttl))
		c.sleep(kit.GrantContext(g), c.some(ttl))
	}
	if !bounded || c.n(5) > 0 {
		err := g.Release(ctx)
		if err != nil && !errors.Is(err, lockapi.ErrLost) {
			c.allowed(ctx, err)
		}
	} else {
		<-g.Done() // forgotten: only a loss can end it
	}
}

// convert upgrades or downgrades a grant, or gives up quickly. It returns the grant that is held
// afterwards.
func (c *chaos) convert(ctx context.Context, g *lockapi.Grant) *lockapi.Grant {
	ctx, cancel := context.WithTimeout(ctx, c.some(ttl))
	defer cancel()
	become := []func(context.Context) (*lockapi.Grant, error){g.Upgrade, g.Upgrade, g.TryUpgrade, g.Downgrade}[c.n(4)]
	if c.n(5) == 0 {
		go func() { // whichever comes first, one of the two ends g
			c.sleep(ctx, c.some(ttl))
			_ = g.Release(ctx)
		}()
	}
	next, err := become(ctx)
	if err == nil {
		c.enter(next, g)
		return next
	}
	if !errors.Is(err, lockapi.ErrInvalid) && !errors.Is(err, lockapi.ErrDeadlock) &&
		!errors.Is(err, lockapi.ErrNotAcquired) && !errors.Is(err, lockapi.ErrNotHeld) {
		c.allowed(ctx, err)
	}
	return g
}

// A holding is one name in a grant that a client has received.
type holding struct {
	lockapi.HeldLock
	grant *lockapi.Grant
}

// enter checks that g's locks are compatible with other clients' grants. g replaces before, if that
// is not nil.
func (c *chaos) enter(g, before *lockapi.Grant) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.granted++
	for _, mine := range g.Held() {
		beside := c.holders[mine.Name][:0]
		taken := mine.Permits
		for _, other := range c.holders[mine.Name] {
			if other.grant == before {
				continue
			}
			if exclusive := other.Mode == lockapi.ModeExclusive || mine.Mode == lockapi.ModeExclusive; exclusive &&
				other.Token >= mine.Token {
				c.t.Errorf("%q: token %d after %d", mine.Name, mine.Token, other.Token)
			} else if !other.grant.Valid() {
				continue
			} else if exclusive {
				c.t.Errorf("%q is granted with token %d while token %d is valid", mine.Name, mine.Token, other.Token)
			}
			taken += other.Permits
			beside = append(beside, other)
		}
		if taken > mine.Limit {
			c.t.Errorf("%q: %d permits of %d", mine.Name, taken, mine.Limit)
		}
		c.holders[mine.Name] = append(beside, holding{mine, g})
	}
}

// allowed checks that an error comes from an ended context or a lost lock.
func (c *chaos) allowed(ctx context.Context, err error) {
	c.t.Helper()
	if ctx.Err() == nil && !errors.Is(err, lockapi.ErrLost) && !errors.Is(err, context.DeadlineExceeded) {
		c.t.Errorf("error %v", err)
	}
}
