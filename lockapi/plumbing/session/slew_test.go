package session_test

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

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
