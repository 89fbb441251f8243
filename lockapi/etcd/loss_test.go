//go:build external

package etcd_test

import (
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/pause"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// If one key is deleted, the client is notified that the dependent grant is lost. Its other grants
// remain.
func TestLossOfOneKey(t *testing.T) {
	s := startServers(t, 1)
	u, ctx := storetest.User(t, s.url(), lockapi.Options{TTL: 10 * time.Second}), storetest.Context(t)
	kept, err := u.Mutex("kept").Acquire(ctx)
	require.NoError(t, err)
	lost, err := u.Mutex("b").Acquire(ctx)
	require.NoError(t, err)
	for _, key := range s.keys() {
		if key[0] == 'b' {
			if _, err := s.client.Delete(ctx, key); err != nil {
				t.Fatal(err)
			}
		}
	}
	storetest.AwaitLost(t, lost)
	assert.ErrorContains(t, lost.Err(), "an operator released it")
	assert.NoError(t, storetest.Hold(t, u.Mutex("b")).Release(ctx))
	if !kept.Valid() {
		t.Error("the other grant is lost, too")
	}
}

func TestLeaseExpiry(t *testing.T) {
	s := startServers(t, 1)
	storetest.Expiry(t, s.url(), func() bool { return len(s.keys()) > 0 })
}

// When the servers are paused, the holder's local lease expires before they can expire the etcd
// lease.
func TestServersPaused(t *testing.T) {
	s, ctx := startServers(t, 3), storetest.Context(t)
	u, other := storetest.User(t, s.url(), lockapi.Options{TTL: 3 * time.Second}),
		storetest.User(t, s.url(), lockapi.Options{})
	g, err := u.Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	waiting := storetest.Queue(t, other.Mutex("x"))
	var processes []*os.Process
	for _, m := range s.members {
		processes = append(processes, m.process.Process)
	}
	require.NoError(t, pause.Processes(processes...))
	storetest.AwaitLost(t, g)
	if isOver(waiting) {
		t.Error("two hold the lock")
	}
	for _, m := range s.members {
		_ = m.process.Process.Signal(syscall.SIGCONT)
	}
	_ = g.Release(ctx) // its lease might have survived
	if next, err := waiting.Result(); err != nil || next.Token <= g.Token {
		t.Errorf("got %+v, %v; want a higher token", next, err)
	}
}

// etcd keeps a lease through its own outage, however long. The local lease ends, but the lock is
// not released before the function returns. Its grants are valid again.
func TestLockOutlastsAnOutage(t *testing.T) {
	const ttl = 6 * time.Second
	s, ctx := startServers(t, 1), storetest.Context(t)
	u := storetest.User(t, s.url(), lockapi.Options{TTL: ttl})
	kept := storetest.Hold(t, u.Mutex("kept"))
	err := u.Mutex("x").Do(ctx, func(work context.Context, _ lockapi.Token) error {
		session := u.Session()
		s.members[0].kill()
		<-work.Done()
		time.Sleep(ttl)
		s.members[0].start(t)
		storetest.Hold(t, u.Mutex("after"))
		require.Equal(t, session, u.Session())
		kit.WaitFor(t, "the grant is valid again", kept.Valid)
		_, err := storetest.User(t, s.url(), lockapi.Options{}).Mutex("x").TryAcquire(ctx)
		require.ErrorIs(t, err, lockapi.ErrNotAcquired)
		return nil
	})
	require.ErrorIs(t, err, lockapi.ErrLost)
	storetest.Hold(t, storetest.User(t, s.url(), lockapi.Options{}).Mutex("x"))
}

// leader returns the leading member, or nil during an election.
func (s *etcdCluster) leader(ctx context.Context) *member {
	for _, m := range s.members {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		r, err := s.client.Status(ctx, m.address)
		cancel()
		if err == nil && r.Leader == r.Header.MemberId {
			return m
		}
	}
	return nil
}

// Leaders are killed and restarted while processes contend for a lock. It never has two holders,
// and its tokens increase.
func TestLeadersAreKilled(t *testing.T) {
	s := startServers(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var holders, cycles atomic.Int64
	var last api.Token
	stop := make(chan struct{})
	var all sync.WaitGroup
	for range 4 {
		u := storetest.User(t, s.url(), lockapi.Options{})
		all.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				g, err := u.Mutex("x").Acquire(ctx)
				if err != nil {
					t.Errorf("acquire: %v", err)
					return
				}
				if holders.Add(1) != 1 && g.Valid() {
					t.Error("two hold the lock")
				}
				if api.Token(g.Token) <= last {
					t.Errorf("token %d after %d", g.Token, last)
				}
				last = api.Token(g.Token)
				cycles.Add(1)
				holders.Add(-1)
				if err := g.Release(ctx); err != nil && !errors.Is(err, lockapi.ErrLost) {
					t.Errorf("release: %v", err)
				}
			}
		})
	}
	progress := func() {
		for from := cycles.Load(); cycles.Load() < from+20 && ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		}
	}
	for range 3 {
		progress()
		m := s.leader(ctx)
		for ; m == nil && ctx.Err() == nil; m = s.leader(ctx) {
		}
		m.kill()
		progress()
		m.start(t)
	}
	progress()
	close(stop)
	all.Wait()
	if left := s.keys(); len(left) > 0 {
		t.Errorf("left: %q", left)
	}
}

func TestTimedOutWaiter(t *testing.T) {
	s := startServers(t, 1)
	storetest.TimedOutWaiter(t, "etcd", s.members[0].address, func() bool { return len(s.keys()) > 1 })
}
