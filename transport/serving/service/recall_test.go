package service

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// cacheAndDie leaves these locks cached by a session that never responds.
func cacheAndDie(t *testing.T, b backend.Backend, names ...string) {
	t.Helper()
	opened, err := b.Do(t.Context(), api.Command{
		Op: api.OpOpen, Nonce: backend.NewNonce(), Secret: api.Secret{1}, TTL: api.Hour,
	})
	require.NoError(t, err)
	for i, name := range names {
		r, err := b.Do(t.Context(), api.Command{
			Op: api.OpAcquire, Session: opened.Session, Seq: api.Seq(i + 1), Owner: "dead",
			Specs: []api.LockSpec{backend.Exclusive(name)}, Cache: api.BlockMin,
		})
		require.NoError(t, err)
		require.Positive(t, r.BlockSize())
	}
}

// Requests that wait for a dead holder do not hold up their identity's other requests.
func TestRecallYields(t *testing.T) {
	for name, recall := range map[string]func(*Service, context.Context){
		"Recall":        func(s *Service, ctx context.Context) { _ = s.Recall(ctx, "x") },
		"ClaimCached":   func(s *Service, ctx context.Context) { _, _ = s.ClaimCached(ctx, "i", "x", 0) },
		"YieldIfCached": func(s *Service, ctx context.Context) { s.YieldIfCached(ctx, "x") },
	} {
		synctest.Test(t, func(t *testing.T) {
			b := mem.New()
			s := serve(t, b, Options{})
			cacheAndDie(t, b, "x")
			who := s.Authorizer.CallerOf(t.Context())
			waiting, cancel := context.WithCancel(t.Context())
			ctx, _ := s.Arrived(waiting)
			s.Run(ctx, who)
			var done sync.WaitGroup
			done.Go(func() { recall(s, ctx) })
			synctest.Wait()
			if requestOf(ctx).gate != nil {
				t.Errorf("%s keeps its turn", name)
			}
			cancel()
			done.Wait()
		})
	}
}

// A request expires within 10 s of its arrival, however many recalls it has waited for (S28).
func TestRecallsPostponeExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, began := mem.New(), time.Now()
		s := serve(t, b, Options{})
		s.expiry = func() api.Instant { return api.Instant(1).Add(api.Duration(time.Since(began))) }
		cacheAndDie(t, b, "x", "y")
		ctx, _ := s.Arrived(t.Context())
		first := s.Expiry(ctx)
		require.NoError(t, s.Recall(ctx, "x"))
		require.GreaterOrEqual(t, s.Expiry(ctx).Sub(first), api.RecallTimeout, "the first wait counts")
		require.NoError(t, s.Recall(ctx, "y"))
		require.Equal(t, recallPostponeMax, s.Expiry(ctx).Sub(first), "the waits exceed the limit")
	})
}
