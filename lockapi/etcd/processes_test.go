//go:build external

package etcd_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/etcd"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// keys lists all queue keys.
func (s *etcdCluster) keys() (all []string) {
	s.t.Helper()
	r, err := s.client.Get(storetest.Context(s.t), "", clientv3.WithPrefix(), clientv3.WithKeysOnly())
	require.NoError(s.t, err)
	for _, kv := range r.Kvs {
		if strings.Contains(string(kv.Key), "/") {
			all = append(all, string(kv.Key))
		}
	}
	return all
}

// After processes have contended for locks, no keys remain in etcd.
func TestProcesses(t *testing.T) {
	s := startServers(t, 3)
	storetest.Contend(t, s.url())
	if left := s.keys(); len(left) > 0 {
		t.Errorf("left: %q", left)
	}
}

func isOver(p *lockapi.Pending) bool {
	select {
	case <-p.Done():
		return true
	default:
		return false
	}
}

// Readers in several processes share a lock, and a waiting writer blocks later readers.
func TestReadersOfProcesses(t *testing.T) {
	s, ctx := startServers(t, 3), storetest.Context(t)
	var users []*lockapi.Client
	for range 4 {
		users = append(users, storetest.User(t, s.url(), lockapi.Options{}))
	}
	one, err := users[0].All(lockapi.Shared("x")).Acquire(ctx)
	require.NoError(t, err)
	two, err := users[1].All(lockapi.Shared("x")).Acquire(ctx)
	require.NoError(t, err)
	writer := storetest.Queue(t, users[2].Mutex("x"))
	late, later := storetest.Queue(t, users[3].All(lockapi.Shared("x"))),
		storetest.Queue(t, users[0].All(lockapi.Shared("x")))
	_, err = users[3].All(lockapi.Shared("x")).TryAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "a reader passes a writer who waits")
	for _, g := range []*lockapi.Grant{one, two} {
		if isOver(writer) || isOver(late) {
			t.Error("granted beside readers")
		}
		assert.NoError(t, g.Release(ctx))
	}
	g, err := writer.Result()
	require.NoError(t, err)
	_, err = users[1].All(lockapi.Shared("x")).TryAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "a reader beside the writer")
	assert.NoError(t, g.Release(ctx))
	for _, p := range []*lockapi.Pending{late, later} { // both, at the same time
		if r, err := p.Result(); err != nil || r.Token <= g.Token {
			t.Errorf("got %+v, %v; want a higher token", r, err)
		}
	}
}

// Processes share permits, and small requests do not overtake a large one.
func TestPermitsOfProcesses(t *testing.T) {
	s, ctx := startServers(t, 3), storetest.Context(t)
	var users []*lockapi.Client
	for range 3 {
		users = append(users, storetest.User(t, s.url(), lockapi.Options{}))
	}
	var held []*lockapi.Grant
	for i := range 3 {
		g, err := users[i].All(lockapi.Permits("x", 1, 3)).Acquire(ctx)
		require.NoError(t, err)
		held = append(held, g)
	}
	_, err := users[0].All(lockapi.Permits("x", 1, 4)).TryAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrConflict, "another limit")
	two := storetest.Queue(t, users[0].All(lockapi.Permits("x", 2, 3)))
	one := storetest.Queue(t, users[1].All(lockapi.Permits("x", 1, 3)))
	assert.NoError(t, held[1].Release(ctx))
	_, err = users[2].All(lockapi.Permits("x", 1, 3)).TryAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "passes those who wait")
	assert.NoError(t, held[2].Release(ctx))
	g, err := two.Result()
	require.NoError(t, err)
	assert.NoError(t, g.Release(ctx))
	_, err = one.Result()
	assert.NoError(t, err)
}

// If another process holds one name, none of the others is set, even briefly after the response.
func TestAllOrNothing(t *testing.T) {
	s := startServers(t, 1)
	u, other := storetest.User(t, s.url(), lockapi.Options{}), storetest.User(t, s.url(), lockapi.Options{})
	ctx := storetest.Context(t)
	_, err := other.Mutex("b").Acquire(ctx)
	require.NoError(t, err)
	_, err = u.All(lockapi.Exclusive("a"), lockapi.Exclusive("b"), lockapi.Exclusive("c")).TryAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "one is held")
	if all := s.keys(); len(all) != 1 {
		t.Errorf("keys %q", all)
	}
	storetest.Queue(t, u.All(lockapi.Exclusive("a"), lockapi.Exclusive("b"), lockapi.Exclusive("c")))
}

// Two owners in one session exclude each other, as seen by other processes too, and each can
// reenter its own lock.
func TestOwnersOfOneSession(t *testing.T) {
	s, ctx := startServers(t, 1), storetest.Context(t)
	u, other := storetest.User(t, s.url(), lockapi.Options{}), storetest.User(t, s.url(), lockapi.Options{})
	one, two := u.Mutex("x").WithReentrantOwner("one"), u.Mutex("x").WithReentrantOwner("two")
	outer, err := one.Acquire(ctx)
	require.NoError(t, err)
	next := storetest.Queue(t, two)
	inner, err := one.TryAcquire(ctx)
	if err != nil || inner.Token != outer.Token {
		t.Fatalf("the owner does not enter again: %+v, %v", inner, err)
	}
	for _, g := range []*lockapi.Grant{outer, inner} {
		if isOver(next) {
			t.Error("two owners hold the lock")
		}
		assert.NoError(t, g.Release(ctx))
	}
	g, err := next.Result()
	require.NoError(t, err)
	_, err = other.Mutex("x").TryAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "another process beside the second owner")
	assert.NoError(t, g.Release(ctx))
	_, err = other.Mutex("x").TryAcquire(ctx)
	assert.NoError(t, err, "after the last release")
}

// A canceled or timed-out wait leaves no key.
func TestWaitLeavesNothing(t *testing.T) {
	s := startServers(t, 1)
	u, other := storetest.User(t, s.url(), lockapi.Options{}), storetest.User(t, s.url(), lockapi.Options{})
	ctx := storetest.Context(t)
	_, err := other.Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	waiting := storetest.Queue(t, u.Mutex("x"))
	waiting.Cancel()
	if _, err := waiting.Result(); err == nil {
		t.Error("acquired")
	}
	short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	_, err = u.Mutex("x").Acquire(short)
	assert.ErrorIs(t, err, context.DeadlineExceeded, "after its time")
	for len(s.keys()) > 1 && ctx.Err() == nil { // the withdrawal continues in the background
	}
	if all := s.keys(); len(all) != 1 {
		t.Errorf("keys %q", all)
	}
}

// A release leaves no state in the process either.
func TestIdleNamesAreForgotten(t *testing.T) {
	s, ctx := startServers(t, 1), storetest.Context(t)
	b, other := storetest.Open(t, s.url()), storetest.User(t, s.url(), lockapi.Options{})
	u, err := lockapi.New(b, lockapi.Options{})
	require.NoError(t, err)
	theirs, err := other.Mutex("theirs").Acquire(ctx)
	require.NoError(t, err)
	_, err = u.Mutex("theirs").TryAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired)
	waiting := storetest.Queue(t, u.Mutex("theirs"))
	for _, want := range []lockapi.LockSpec{lockapi.Exclusive("x"), lockapi.Shared("y"), lockapi.Permits("z", 1, 2)} {
		g, err := u.All(want).Acquire(ctx)
		require.NoError(t, err)
		assert.NoError(t, g.Release(ctx))
	}
	assert.NoError(t, theirs.Release(ctx))
	g, err := waiting.Result()
	require.NoError(t, err)
	assert.NoError(t, g.Release(ctx))
	assert.NoError(t, u.Close(ctx))
	for !etcd.Idle(b) {
		if ctx.Err() != nil {
			t.Fatal("something is kept")
		}
	}
}
