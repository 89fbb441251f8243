package redis

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	engine "github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// A refusing is a client that holds x, on a server that refuses releases until accepts is set.
type refusing struct {
	client   *lockapi.Client
	grant    *lockapi.Grant
	accepts  atomic.Bool
	releases atomic.Int64
}

func whileRefusing(t *testing.T, test func(t *testing.T, r *refusing)) {
	synctest.Test(t, func(t *testing.T) {
		r := new(refusing)
		var s *server
		s = newScripted(t, func(script *redis.Script, _, _ []any) any {
			switch {
			case script == s.acquiring:
				return []any{int64(0), int64(1)}
			case script == s.releasing && !r.accepts.Load():
				r.releases.Add(1)
				return errors.New("READONLY")
			}
			return []any{}
		})
		require.NoError(t, s.client.Close()) // so that nothing dials
		b := backendOf(masters{s})
		defer b.Close()
		began := time.Now()
		now := func() time.Duration { return time.Hour + time.Since(began) }
		var err error
		r.client, err = lockapi.New(engine.Clocked{Backend: b, Now: now},
			lockapi.Options{TTL: 5 * time.Minute, Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		defer r.client.Close(t.Context())
		defer r.accepts.Store(true)
		r.grant, err = r.client.Mutex("x").Acquire(t.Context())
		require.NoError(t, err)
		test(t, r)
	})
}

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// The state machine's response to the retry is no confirmation.
func TestRetriedReleaseAwaitsRedis(t *testing.T) {
	whileRefusing(t, func(t *testing.T, r *refusing) {
		err := r.grant.Release(within(t, time.Minute))
		assert.ErrorIs(t, err, lockapi.ErrUnknown)
		assert.ErrorContains(t, err, "READONLY")
		assert.Less(t, r.releases.Load(), int64(300), "requests in a minute")
		r.accepts.Store(true)
		assert.NoError(t, r.grant.Release(t.Context()))
	})
}

func TestRetriedReleaseEndsWithItsKey(t *testing.T) {
	whileRefusing(t, func(t *testing.T, r *refusing) {
		assert.Error(t, r.grant.Release(within(t, time.Second)))
		began := time.Now()
		assert.ErrorIs(t, r.grant.Release(within(t, time.Hour)), lockapi.ErrUnknown)
		assert.Less(t, time.Since(began), time.Hour)
	})
}

// Meanwhile, a renewal finds that the state machine has ended the session.
func TestCloseAwaitsRedis(t *testing.T) {
	whileRefusing(t, func(t *testing.T, r *refusing) {
		err := r.client.Close(t.Context())
		assert.ErrorIs(t, err, lockapi.ErrUnknown)
		assert.ErrorContains(t, err, "READONLY")
	})
}

func TestCloseAwaitsEarlierRelease(t *testing.T) {
	whileRefusing(t, func(t *testing.T, r *refusing) {
		_ = r.grant.Release(within(t, time.Second))
		defer time.AfterFunc(time.Minute, func() { r.accepts.Store(true) }).Stop()
		assert.NoError(t, r.client.Close(t.Context()))
		assert.True(t, r.accepts.Load(), "Close has returned while Redis has the key")
	})
}
