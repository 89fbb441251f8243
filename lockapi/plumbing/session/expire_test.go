package session_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// long is the TTL of sessions that do not end in these tests.
const long = 20 * time.Minute

// A max hold within the safety margin is rejected before anything is sent.
func TestMaxHoldWithinTheMargin(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{TTL: time.Minute})
		if _, err := c.Mutex("x").WithMaxHold(time.Second / 5).Acquire(w.Ctx); !errors.Is(err, lockapi.ErrInvalid) ||
			len(l.Sent()) != 0 {
			t.Errorf("got %v; want ErrInvalid, and nothing sent", err)
		}
	})
}

// acquireAfter returns c's grant of x, for which it has waited in the queue.
func acquireAfter(w *world, c *lockapi.Client, wait, maxHold time.Duration) *lockapi.Grant {
	if wait > 0 {
		other, _ := w.Client(lockapi.Options{})
		held := w.Acquire(other.Mutex("x"))
		time.AfterFunc(wait, func() { w.Release(held) })
	}
	return w.Acquire(c.Mutex("x").WithMaxHold(maxHold))
}

// Neither the TTL nor the age of the last renewal shortens a max hold.
func TestShortMaxHold(t *testing.T) {
	const usable = 800 * time.Millisecond
	for _, ttl := range []time.Duration{ttl, time.Hour} {
		for _, wait := range []time.Duration{0, time.Second, 2 * time.Second, 9 * time.Second, 67 * time.Second} {
			t.Run(fmt.Sprint(ttl, "/", wait), func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) {
					c, l := w.Client(lockapi.Options{TTL: ttl})
					g := acquireAfter(w, c, wait, time.Second)
					require.Equal(t, usable, time.Until(g.ValidUntil()))
					if wait <= time.Second {
						require.Empty(t, l.Sent(api.OpRenew), "a needless round trip")
					}
					time.Sleep(usable - 1)
					require.NoError(t, g.Extend(w.Ctx, time.Second))
					require.Equal(t, usable, time.Until(g.ValidUntil()))
					done := g.Done()
					time.Sleep(usable)
					synctest.Wait()
					select {
					case <-done:
					default:
						t.Error("it must end without a check")
					}
					require.Len(t, w.Show("x").Holders, 1, "the margin is the holder's")
				})
			})
		}
	}
}

// On the slowest clock that is tolerated, the margin covers the wait as well as the hold.
//
//fault:hold-ignores-drift
func TestMaxHoldOnTheSlowestClock(t *testing.T) {
	for _, maxHold := range []time.Duration{time.Second, 2 * time.Second, 8 * time.Second} {
		for _, wait := range []time.Duration{0, maxHold, 7 * time.Second} {
			inWorld(t, func(t *testing.T, w *world) {
				line := &sessiontest.Line{Backend: w.Machine.Another()}
				slowest := func() time.Duration { return w.Now() - w.Now()/10 }
				c, err := sessiontest.NewClient(lockapi.Options{TTL: time.Hour}, line, slowest)
				require.NoError(t, err)
				w.Clients, w.Lines = append(w.Clients, c), append(w.Lines, line)
				g := acquireAfter(w, c, wait, maxHold)
				line.Cut()
				defer line.Heal()
				time.Sleep(maxHold)
				require.False(t, g.Valid(), "a max hold of %v, after a wait of %v", maxHold, wait)
			})
		}
	}
}

// A grant's context ends before other clients can get the lock, even if its MaxHold expires before
// the client's next scheduled check.
func TestContextOfShortMaxHold(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{TTL: 30 * time.Second})
		w.Release(w.Acquire(c.Mutex("warm")))
		time.Sleep(100 * time.Millisecond)
		g := w.Take(c.Mutex("x").WithMaxHold(3500 * time.Millisecond).Acquire)
		held := kit.GrantContext(g)
		l.Cut() // the loss is not reported
		other, _ := w.Client(lockapi.Options{})
		w.Acquire(other.Mutex("x"))
		if held.Err() == nil {
			t.Error("two clients believe that they hold the lock")
		}
	})
}

// Machine time stopped during a wait, so the grant's max hold seems to have expired when it
// arrives. The client renews immediately to find out, and keeps the grant.
func TestMaxHoldAfterAStall(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		other, _ := w.Client(lockapi.Options{TTL: long})
		c, _ := w.Client(lockapi.Options{TTL: long})
		time.Sleep(time.Second)
		held := w.Acquire(other.Mutex("x"))
		taken := w.Taking(c.Mutex("x").WithMaxHold(3 * time.Minute).Acquire)
		w.Stall(2 * time.Minute)
		w.Release(held)
		synctest.Wait()
		if len(taken) == 0 {
			t.Error("not granted yet")
		}
		w.Release(<-taken)
	})
}

// An extension waits for the release of another, expired grant, and is never sent. It must not
// report success.
func TestExtendThatIsNeverSent(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x").WithMaxHold(time.Minute))
		short := w.Acquire(c.Mutex("y").WithMaxHold(2 * time.Second))
		l.Cut()
		<-short.Done()
		if err := g.Extend(w.Timeout(time.Second), time.Hour); !errors.Is(err, context.DeadlineExceeded) || !g.Valid() {
			t.Errorf("%v, valid: %t", err, g.Valid())
		}
	})
}

// The end of a MaxHold is paused with machine time, once a later command has shown that it stopped.
func TestClockStopsWhileHeld(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{TTL: long})
		g := w.Take(c.Mutex("x").WithMaxHold(30 * time.Second).Acquire)
		w.Stall(20 * time.Second)
		time.Sleep(3 * time.Second)
		w.Release(w.Acquire(c.Mutex("other")))
		time.Sleep(10 * time.Second)
		if !g.Valid() {
			t.Errorf("the grant has ended: %v", g.Err())
		}
		w.Release(g)
	})
}

// A time daemon slews the holder's clock at chrony's limit. That has either ended a while ago, or
// continues. In a partition, each kind of grant ends before the next one begins.
func TestSlewedClock(t *testing.T) {
	for name, slewsFor := range map[string]time.Duration{"corrected": 48 * time.Second, "slewing": time.Hour} {
		for kind, c := range map[string]struct {
			ttl   time.Duration
			mutex func(*lockapi.Mutex) *lockapi.Mutex
		}{
			"session":  {ttl, func(m *lockapi.Mutex) *lockapi.Mutex { return m }},
			"max hold": {ttl, func(m *lockapi.Mutex) *lockapi.Mutex { return m.WithMaxHold(5 * time.Second) }},
		} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) {
					line := &sessiontest.Line{Backend: w.Machine.Another()}
					client, err := sessiontest.NewClient(lockapi.Options{TTL: c.ttl}, line, func() time.Duration {
						return w.Now() - min(w.Now(), slewsFor)/12
					})
					require.NoError(t, err)
					w.Clients, w.Lines = append(w.Clients, client), append(w.Lines, line)
					w.Release(w.Acquire(client.Mutex("first")))
					time.Sleep(time.Minute)
					g := w.Acquire(c.mutex(client.Mutex("x")))
					line.Cut()
					rival, _ := w.Client(lockapi.Options{})
					next := w.Acquire(rival.Mutex("x"))
					require.False(t, g.Valid(), "two holders")
					w.Release(next)
					line.Heal()
				})
			})
		}
	}
}

// A slow command makes machine time seem further advanced than it is. The client must still keep a
// lock for as long as it has promised.
//
//fault:deadline-moves-back
func TestSlowCommandKeepsThePromise(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{})
		g := w.Acquire(c.Mutex("x").WithMaxHold(14 * time.Second))
		later := w.Acquire(c.Mutex("y").WithMaxHold(14*time.Second + time.Millisecond))
		time.Sleep(8 * time.Second)
		promised := g.ValidUntil()
		l.Behave(func(_ context.Context, _ api.Command, pass sessiontest.Pass) (api.Result, error) {
			time.Sleep(time.Second)
			return pass()
		}, nil)
		time.Sleep(time.Until(promised) - time.Millisecond)
		require.GreaterOrEqual(t, later.ValidUntil(), promised, "a longer max hold ends first")
		<-g.Done()
		if early := time.Until(promised); early > 0 {
			t.Errorf("the grant ended %v early", early)
		}
	})
}

// Commands are slow in both directions, so that their responses overtake each other.
//
//fault:deadline-moves-back
func TestSamplesNeverLowerADeadline(t *testing.T) {
	for seed := range uint64(20) {
		inWorld(t, func(t *testing.T, w *world) {
			c, l := w.Client(lockapi.Options{})
			promised := map[*lockapi.Grant]time.Time{
				w.Acquire(c.Mutex("plain")):                              {},
				w.Acquire(c.Mutex("short").WithMaxHold(6 * time.Second)): {},
				w.Acquire(c.Mutex("long").WithMaxHold(11 * time.Second)): {},
			}
			l.Behave(func(_ context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
				random := rand.New(rand.NewPCG(seed, uint64(c.Seq)))
				delay := func() { time.Sleep(time.Duration(random.Int64N(int64(time.Second)))) }
				delay()
				defer delay()
				return pass()
			}, nil)
			var commands sync.WaitGroup
			defer commands.Wait()
			for range 20 {
				commands.Go(func() { _, _ = c.Mutex("plain").TryAcquire(w.Ctx) }) // a refusal is a sample too
				time.Sleep(200 * time.Millisecond)
				for g, before := range promised {
					promised[g] = g.ValidUntil()
					require.GreaterOrEqual(t, promised[g], before, "seed %d, lock %s", seed, g.Name)
				}
			}
		})
	}
}
