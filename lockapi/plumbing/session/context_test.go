package session_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

// No timer fires during a stall. The enclosing grant is another client's, and only it expires.
//
//fault:context-ignores-clock
func TestContextReadsTheClock(t *testing.T) {
	for name, hasEnded := range map[string]func(context.Context) bool{
		"Err":   func(ctx context.Context) bool { return ctx.Err() != nil },
		"Cause": func(ctx context.Context) bool { return context.Cause(ctx) != nil },
		"Done": func(ctx context.Context) bool {
			select {
			case <-ctx.Done():
				return true
			default:
				return false
			}
		},
	} {
		for _, nested := range []bool{false, true} {
			inWorld(t, func(t *testing.T, w *world) {
				c, _ := w.Client(lockapi.Options{})
				ctx := kit.GrantContext(w.Acquire(c.Mutex("x")))
				if nested {
					patient, _ := w.Client(lockapi.Options{TTL: time.Hour})
					ctx, _ = w.Acquire(patient.Mutex("y")).Context(ctx)
				}
				time.Sleep(3 * ttl)
				synctest.Wait()
				require.False(t, hasEnded(ctx), name)
				w.Stall(ttl)
				require.True(t, hasEnded(ctx), name)
			})
		}
	}
}

//fault:sleep-delays-notice
func TestDerivedContextEndsSoonAfterASleep(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{TTL: time.Hour})
		derived, cancel := context.WithCancel(kit.GrantContext(w.Acquire(c.Mutex("x"))))
		defer cancel()
		synctest.Wait()
		w.Stall(time.Hour)
		time.Sleep(time.Second)
		synctest.Wait()
		require.ErrorIs(t, context.Cause(derived), lockapi.ErrLost)
	})
}
