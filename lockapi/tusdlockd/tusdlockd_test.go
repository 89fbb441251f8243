package tusdlockd_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/tus/tusd/v2/pkg/handler"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/locktest"
	"github.com/lockd-io/lockd/lockapi/tusdlockd"
)

func newLock(t *testing.T, client *lockapi.Client) handler.Lock {
	lock, err := tusdlockd.New(client, "uploads/").NewLock("a")
	require.NoError(t, err)
	return lock
}

// Each event both requests the unlock, and fails a body that tusd has not started to read.
func TestInterruptions(t *testing.T) {
	for what, event := range map[string]func(*testing.T, *locktest.Service, *lockapi.Client){
		"wanted": func(t *testing.T, _ *locktest.Service, holder *lockapi.Client) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			require.ErrorIs(t, newLock(t, holder).Lock(ctx, func() {}), handler.ErrLockTimeout)
		},
		"forced":      func(_ *testing.T, locks *locktest.Service, _ *lockapi.Client) { locks.Lose("uploads/a") },
		"partitioned": func(_ *testing.T, locks *locktest.Service, holder *lockapi.Client) { locks.Partition(holder) },
		"closed": func(t *testing.T, _ *locktest.Service, holder *lockapi.Client) {
			require.ErrorIs(t, holder.Close(t.Context()), lockapi.ErrStillRunning)
		},
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				locks := locktest.New(t)
				holder := locks.Client()
				tusdlockd.Middleware(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
					var asked atomic.Bool
					lock := newLock(t, holder)
					require.NoError(t, lock.Lock(r.Context(), func() { asked.Store(true) }))
					defer lock.Unlock()
					event(t, locks, holder)
					time.Sleep(lockapi.DefaultTTL)
					require.True(t, asked.Load(), "the unlock was not requested")
					data, err := io.ReadAll(r.Body)
					require.ErrorIs(t, err, handler.ErrUploadInterrupted)
					require.Empty(t, data, "the store got data")
				})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("PATCH", "/a", strings.NewReader("data")))
			})
		})
	}
}

// tusd cancels Lock's context as soon as it has the lock.
func TestUndisturbedRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lock := newLock(t, locktest.New(t).Client())
		require.ErrorIs(t, lock.Unlock(), lockapi.ErrNotHeld)
		ctx, cancel := context.WithCancel(t.Context())
		require.NoError(t, lock.Lock(ctx, func() { t.Error("the unlock was requested") }))
		cancel()
		time.Sleep(time.Minute)
		require.NoError(t, lock.Unlock())
		synctest.Wait()
	})
}

// The partition outlasts the local lease, but not the session.
func TestLockOutlastsASlowStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := locktest.New(t)
		holder, asked := locks.Client(), make(chan struct{})
		lock := newLock(t, holder)
		require.NoError(t, lock.Lock(t.Context(), func() { close(asked) }))
		defer lock.Unlock()
		locks.Partition(holder)
		<-asked
		locks.Heal(holder)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		require.ErrorIs(t, newLock(t, locks.Client()).Lock(ctx, func() {}), handler.ErrLockTimeout)
	})
}
