//go:build external

package redis_test

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// Shared locks and semaphores work across processes.
func TestSharingProcesses(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	const limit = 3
	var readers, writers, permits atomic.Int32
	enter := func(inside *atomic.Int32, n, atMost int32) {
		if inside.Add(n) > atMost || readers.Load() > 0 && writers.Load() > 0 {
			t.Errorf("%d readers, %d writers, %d permits", readers.Load(), writers.Load(), permits.Load())
		}
		time.Sleep(time.Millisecond)
		inside.Add(-n)
	}
	var all sync.WaitGroup
	for range 3 {
		u := storetest.User(t, s.url(), lockapi.Options{})
		for i := range 5 {
			all.Go(func() {
				for range 15 {
					want, inside, n, atMost := lockapi.Shared("rw"), &readers, int32(1), int32(100)
					switch i {
					case 0:
						want, inside, atMost = lockapi.Exclusive("rw"), &writers, 1
					case 1, 2:
						want, inside, n, atMost = lockapi.Permits("pool", i, limit), &permits, int32(i), limit
					}
					g, err := u.All(want).Acquire(ctx)
					if err != nil {
						t.Error(err)
						return
					}
					enter(inside, n, atMost)
					assert.NoError(t, g.Release(ctx))
				}
			})
		}
	}
	all.Wait()
	var both []*lockapi.Grant // readers do not exclude each other
	for range 2 {
		g, err := storetest.User(t, s.url(), lockapi.Options{}).RWMutex("rw").RAcquire(ctx)
		require.NoError(t, err)
		both = append(both, g)
	}
	for _, g := range both {
		assert.NoError(t, g.Release(ctx))
	}
	if n := s.client.Exists(ctx, "rw", "pool").Val(); n != 0 {
		t.Errorf("%d of the keys are left", n)
	}
}

// If a process dies, its shared holds expire by the server's clock. Live processes keep theirs.
func TestDeadSharer(t *testing.T) {
	t.Parallel()
	s, ctx := startServer(t), storetest.Context(t)
	wants := []lockapi.LockSpec{lockapi.Shared("rw"), lockapi.Permits("pool", 2, 3)}
	b := storetest.Open(t, s.url())
	dead, err := lockapi.New(b, lockapi.Options{TTL: 10 * time.Second})
	require.NoError(t, err)
	held, err := dead.All(wants...).Acquire(ctx)
	require.NoError(t, err)
	u, other := storetest.User(t, s.url(), lockapi.Options{}), storetest.User(t, s.url(), lockapi.Options{})
	living, err := u.All(lockapi.Shared("rw"), lockapi.Permits("pool", 1, 3)).Acquire(ctx)
	require.NoError(t, err)
	until := held.ValidUntil()
	if err := b.Close(); err != nil { // as if the process had died
		t.Fatal(err)
	}
	_ = dead.Close(ctx)
	early, err := other.Semaphore("pool", 3).TryAcquire(ctx, 1)
	if !errors.Is(err, lockapi.ErrNotAcquired) && time.Now().Before(until) {
		t.Errorf("before the end of the dead process' time: %v", err)
	}
	if err == nil {
		_ = early.Release(ctx)
	}
	_, err = other.Semaphore("pool", 3).Acquire(ctx, 2)
	assert.NoError(t, err)
	for _, busy := range []lockapi.LockSpec{lockapi.Exclusive("rw"), lockapi.Permits("pool", 1, 3)} {
		if _, err := other.All(busy).TryAcquire(ctx); !errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("%+v, while others hold it: %v", busy, err)
		}
	}
	assert.NoError(t, living.Release(ctx))
	_, err = other.RWMutex("rw").TryAcquire(ctx)
	assert.NoError(t, err, "a writer after the last living reader")
}

// Another process gets a conflict if it uses a name differently.
func TestConflictsOfProcesses(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	u, other := storetest.User(t, s.url(), lockapi.Options{Label: "a:b"}), storetest.User(t, s.url(), lockapi.Options{})
	if _, err := u.All(lockapi.Exclusive("lock"), lockapi.Shared("rw"),
		lockapi.Permits("pool", 1, 3)).Acquire(ctx); err != nil {
		t.Fatal(err)
	}
	for _, w := range []lockapi.LockSpec{
		lockapi.Permits("lock", 1, 2), lockapi.Permits("rw", 1, 2), lockapi.Exclusive("pool"), lockapi.Shared("pool"),
		lockapi.Permits("pool", 1, 4),
	} {
		if _, err := other.All(w).Acquire(ctx); !errors.Is(err, lockapi.ErrConflict) { // fails without waiting
			t.Errorf("%+v: got %v; want ErrConflict", w, err)
		}
	}
	v, err := storetest.List(ctx, other, "")
	if err != nil || len(v) != 3 || v[1].Holders[0].Mode != lockapi.ModePermits || v[1].Limit != 3 ||
		v[2].Holders[0].Mode != lockapi.ModeShared {
		t.Errorf("got %+v, %v; want three locks, with a semaphore of 3 and a reader", v, err)
	}
	for _, l := range v {
		if h := l.Holders[0]; h.Label != "a:b" || h.Token == 0 {
			t.Errorf("%s is shown as held by %+v", l.Name, h)
		}
	}
}
