package session_test

import (
	"context"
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
			"cached":   {time.Hour, func(m *lockapi.Mutex) *lockapi.Mutex { return m.WithCache(time.Hour) }},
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
