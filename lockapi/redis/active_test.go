package redis

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// Two acquires begin together. The first gets the process's position in Redis, but the second joins
// the line before it. The second then waits for the first, which must not wait for its turn.
func TestPositionPassesItsLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var free atomic.Bool
		var s *server
		s = newScripted(t, func(script *redis.Script, _, _ []any) any {
			switch {
			case script != s.acquiring:
				return []any{}
			case free.Load():
				return []any{int64(0), int64(2)}
			}
			return []any{int64(1), "busy", int64(0), int64(1)}
		})
		require.NoError(t, s.client.Close()) // so that nothing dials
		b := backendOf(masters{s})
		defer b.Close()
		opened, err := b.Do(t.Context(),
			api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, Secret: api.Secret{1}, TTL: api.Hour})
		require.NoError(t, err)
		command := func(seq api.Seq, owner string) api.Command {
			return api.Command{
				Op: api.OpAcquire, Session: opened.Session, Seq: seq, Mark: 1, Owner: owner, Wait: api.Hour,
				Specs: []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}},
			}
		}

		// These are the steps of Backend.acquire, with the second acquire in between.
		c := command(1, "first")
		b.mu.Lock()
		first := b.newAcquire(b.sessions[c.Session], &c, gateOf(&c), 0)
		b.mu.Unlock()
		require.NoError(t, b.take(first))
		second, err := b.Do(t.Context(), command(2, "second"))
		require.NoError(t, err)
		require.Equal(t, api.StatusQueued, second.Status)
		c.Specs = first.gate
		b.decide(first, c)
		require.Equal(t, api.StatusQueued, first.result.Status)

		free.Store(true)
		time.Sleep(3 * pollAfter)
		b.mu.Lock()
		defer b.mu.Unlock()
		require.NotZero(t, first.grant, "the lock is free, but both still wait")
	})
}
