//go:build external

package redis_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// A key lives for the MinHold however short the session's TTL is, because nothing else keeps the
// lock if the process dies. This holds for a new lock, a reentered one and one that was handed off,
// and renewals do not shorten it.
func TestMinHoldInRedis(t *testing.T) {
	const least = time.Hour
	s, ctx := startServer(t), storetest.Context(t)
	other, u := storetest.User(t, s.url(), lockapi.Options{}),
		storetest.User(t, s.url(), lockapi.Options{TTL: 5 * time.Second})
	before, err := other.Mutex("x").TryAcquire(ctx)
	require.NoError(t, err)
	if _, err := u.Mutex("again").WithReentrantOwner("its").TryAcquire(ctx); err != nil {
		t.Fatal(err)
	}
	handed := u.Mutex("x").WithMinHold(least).AcquireAsync(ctx)
	kit.WaitFor(t, "it is in the queue", func() bool { return s.client.HLen(ctx, queueOfX).Val() == 1 })
	require.NoError(t, before.Release(ctx))
	grants := make(map[string]*lockapi.Grant)
	for key, acquire := range map[string]func() (*lockapi.Grant, error){
		"x":   handed.Result,
		"new": func() (*lockapi.Grant, error) { return u.Mutex("new").WithMinHold(least).TryAcquire(ctx) },
		"again": func() (*lockapi.Grant, error) {
			return u.Mutex("again").WithReentrantOwner("its").WithMinHold(least).TryAcquire(ctx)
		},
		"readers": func() (*lockapi.Grant, error) { return u.RWMutex("readers").WithMinHold(least).TryRAcquire(ctx) },
		"permits": func() (*lockapi.Grant, error) { return u.Semaphore("permits", 2).WithMinHold(least).TryAcquire(ctx, 1) },
	} {
		if grants[key], err = acquire(); err != nil {
			t.Fatalf("%s: got %v; want no error", key, err)
		}
	}
	life := func(key string) time.Duration { return s.client.PTTL(ctx, key).Val() }
	time.Sleep(1500 * time.Millisecond) // now the next response requires a renewal
	if _, err := u.Mutex("next").TryAcquire(ctx); err != nil {
		t.Fatal(err)
	}
	for key, g := range grants {
		if left := life(key); left < least-time.Minute || left > least {
			t.Errorf("%s ends in %s", key, left)
		}
		if err := g.Release(ctx); err != nil {
			t.Errorf("%s: got %v; want no error", key, err)
		}
	}
	for _, key := range []string{"x", "new"} {
		if value, left := s.client.Get(ctx, key).Val(), life(key); !strings.HasPrefix(value, "lockd:minhold:") ||
			left < least-time.Minute || left > least {
			t.Errorf("%s is %q after its release, for %s", key, value, left)
		}
	}
	if _, err := other.RWMutex("readers").TryAcquire(ctx); err == nil {
		t.Error("a writer has the lock during the MinHold of a reader")
	}
	if _, err := other.Semaphore("permits", 2).TryAcquire(ctx, 2); err == nil {
		t.Error("a client got all permits during the MinHold of one")
	}
	if _, err := other.Semaphore("permits", 2).TryAcquire(ctx, 1); err != nil {
		t.Errorf("the permit that was free: %v", err)
	}
}
