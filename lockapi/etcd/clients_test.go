//go:build external

package etcd_test

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// A holder is an etcdctl lock that holds or waits.
type holder struct {
	command *exec.Cmd
	key     chan string // the first line, once it holds
}

// etcdctl starts etcdctl lock NAME.
func (s *etcdCluster) etcdctl(name string) *holder {
	s.t.Helper()
	h := &holder{
		command: exec.Command(installed.Etcd("etcdctl"), "--endpoints", s.members[0].address, "lock", name),
		key:     make(chan string, 1),
	}
	h.command.Env = append(h.command.Environ(), "ETCDCTL_API=3")
	out, err := h.command.StdoutPipe()
	require.NoError(s.t, err)
	require.NoError(s.t, h.command.Start())
	s.t.Cleanup(func() { _ = h.command.Process.Kill() })
	go func() {
		line := make([]byte, 1000)
		n, _ := out.Read(line)
		h.key <- strings.TrimSpace(string(line[:n]))
		_ = h.command.Wait()
	}()
	return h
}

// holds waits until it holds the lock.
func (h *holder) holds(t *testing.T) {
	t.Helper()
	select {
	case key := <-h.key:
		if !strings.Contains(key, "/") {
			t.Fatalf("etcdctl lock: %q", key)
		}
	case <-storetest.Context(t).Done():
		t.Fatal("etcdctl does not get the lock")
	}
}

// queued waits until n keys are in the queue of a name.
func (s *etcdCluster) queued(name string, n int) {
	s.t.Helper()
	for ctx := storetest.Context(s.t); ; {
		r, err := s.client.Get(ctx, name+"/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		require.NoError(s.t, err)
		if r.Count == int64(n) {
			return
		}
	}
}

// etcdctl lock and lockd exclude each other, and wait in one queue.
func TestEtcdctl(t *testing.T) {
	s, ctx := startServers(t, 3), storetest.Context(t)
	u := storetest.User(t, s.url(), lockapi.Options{})
	first := s.etcdctl("x")
	first.holds(t)
	_, err := u.Mutex("x").TryAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "while etcdctl holds the lock")
	_, err = u.All(lockapi.Shared("x")).TryAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "a reader, while etcdctl holds the lock")
	v, err := u.Inspect(ctx, "x")
	if err != nil || len(v.Holders) != 1 || v.Holders[0].Token == 0 || v.Holders[0].Expires <= 0 {
		t.Errorf("shown as %+v, %v", v, err)
	}
	second := storetest.Queue(t, u.Mutex("x"))
	third := s.etcdctl("x")
	s.queued("x", 3)
	fourth := storetest.Queue(t, u.Mutex("x"))
	meanwhile, err := u.Mutex("other").Acquire(ctx)
	require.NoError(t, err)
	require.NoError(t, first.command.Process.Signal(os.Interrupt))
	g, err := second.Result()
	require.NoError(t, err)
	if g.Token <= meanwhile.Token {
		t.Errorf("token %d after %d", g.Token, meanwhile.Token)
	}
	if len(third.key) > 0 || isOver(fourth) {
		t.Error("two hold the lock")
	}
	assert.NoError(t, g.Release(ctx))
	third.holds(t)
	if isOver(fourth) {
		t.Error("two hold the lock")
	}
	require.NoError(t, third.command.Process.Signal(os.Interrupt))
	if last, err := fourth.Result(); err != nil || last.Token <= g.Token {
		t.Errorf("got %+v, %v; want a higher token", last, err)
	}
}

// lockd and the Mutex of etcd's Go client exclude each other. On a semaphore, the Mutex takes all
// permits.
func TestEtcdMutex(t *testing.T) {
	s, ctx := startServers(t, 1), storetest.Context(t)
	u := storetest.User(t, s.url(), lockapi.Options{})
	session, err := concurrency.NewSession(s.client)
	require.NoError(t, err)
	defer session.Close()
	for _, want := range []lockapi.LockSpec{lockapi.Exclusive("x"), lockapi.Shared("x"), lockapi.Permits("x", 1, 2)} {
		g, err := u.All(want).Acquire(ctx)
		require.NoError(t, err)
		m := concurrency.NewMutex(session, "x")
		if err := m.TryLock(ctx); !errors.Is(err, concurrency.ErrLocked) {
			t.Errorf("%+v is held, TryLock: %v", want, err)
		}
		locked := make(chan error, 1)
		go func() { locked <- m.Lock(ctx) }()
		s.queued("x", 2)
		if _, err := u.All(want).WithReentrantOwner("another").TryAcquire(ctx); !errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("%+v passes who waits: %v", want, err)
		}
		assert.NoError(t, g.Release(ctx))
		require.NoError(t, <-locked)
		if _, err := u.All(want).TryAcquire(ctx); err == nil {
			t.Errorf("%+v beside a Mutex", want)
		}
		assert.NoError(t, m.Unlock(ctx))
	}
}

// The lock a and the locks whose names begin with a/ are independent for lockd.
func TestNestedNames(t *testing.T) {
	s, ctx := startServers(t, 1), storetest.Context(t)
	u, other := storetest.User(t, s.url(), lockapi.Options{}), storetest.User(t, s.url(), lockapi.Options{})
	for _, name := range []string{"a/b", "a", "a/b/c", "a/"} {
		if _, err := u.Mutex(name).TryAcquire(ctx); err != nil {
			t.Errorf("%s: got %v; want no error", name, err)
		}
		if _, err := other.Mutex(name).TryAcquire(ctx); !errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("%s again: %v", name, err)
		}
	}
	b, err := backend.Open(ctx, s.url())
	require.NoError(t, err)
	defer b.Close()
	v, err := b.Inspect(ctx, backend.Query{Prefix: "a", Limit: 3})
	if err != nil || len(v.Locks) != 3 || !v.More || v.Locks[0].Name != "a" || v.Locks[2].Name != "a/b" ||
		len(v.Locks[2].Holders) != 1 {
		t.Errorf("got %+v, %v; want three locks from a to the held a/b, and another page", v, err)
	}
}

// A holder learns immediately that its lease was revoked. So does a waiter, which queues again.
func TestLeaseIsRevoked(t *testing.T) {
	s, ctx := startServers(t, 1), storetest.Context(t)
	u, other := storetest.User(t, s.url(), lockapi.Options{TTL: time.Hour}),
		storetest.User(t, s.url(), lockapi.Options{TTL: time.Hour})
	theirs, err := other.Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	held, err := u.Mutex("y").Acquire(ctx)
	require.NoError(t, err)
	waiting := storetest.Queue(t, u.Mutex("x"))
	r, err := s.client.Get(ctx, "y/", clientv3.WithPrefix())
	require.NoError(t, err)
	_, err = s.client.Revoke(ctx, clientv3.LeaseID(r.Kvs[0].Lease))
	require.NoError(t, err)
	select {
	case <-held.Done():
	case <-ctx.Done():
		t.Fatal("the holder does not learn that")
	}
	s.queued("x", 2)
	assert.NoError(t, theirs.Release(ctx))
	_, err = waiting.Result()
	assert.NoError(t, err, "the waiter")
	_, err = other.Mutex("y").Acquire(ctx)
	assert.NoError(t, err, "what was lost is not free")
}
