//go:build root

package system

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

const (
	crowdNames = 8
	// crowdWork is how long a holder works. Without it, the clients would only measure this host.
	crowdWork = 2 * time.Millisecond
)

// A crowd is a set of clients, each with its own connection and session, that continuously acquire
// and release. Whatever happens to the nodes, no call may fail, no session may end, and no lock may
// have two holders.
type crowd struct {
	t       *testing.T
	clients []*lockapi.Client
	locks   [crowdNames]protected
	log     kit.LogBuffer
	calls   context.Context // for all calls; canceled only if the test fails
	stop    context.CancelFunc
	done    sync.WaitGroup
	grants  atomic.Int64

	mu     sync.Mutex // guards the fields below
	last   time.Time  // of the last grant
	gap    time.Duration
	failed int
}

// protected is the data that one lock protects. A holder reads both fields, works, and writes them.
type protected struct {
	writes atomic.Int64
	token  atomic.Uint64
	grants atomic.Int64 // counted without the lock
}

// startCrowd starts the clients with the cluster's current endpoints.
func startCrowd(c *cluster) *crowd {
	t := c.t
	t.Helper()
	k := &crowd{t: t, last: time.Now()}
	log := slog.New(slog.NewTextHandler(&k.log, nil))
	var abort context.CancelFunc
	k.calls, abort = context.WithCancel(context.WithoutCancel(t.Context()))
	var ctx context.Context
	ctx, k.stop = context.WithCancel(k.calls)
	for i := range kit.Size(64, 16) {
		url := "lockd://" + c.endpoints()
		if i%2 == 1 {
			url += "?spread=1" // use any node, not only the leader
		}
		client, err := lockapi.Open(ctx, url, lockapi.Options{Label: fmt.Sprint("client", i), Logger: log.With("client", i)})
		require.NoError(t, err)
		k.clients = append(k.clients, client)
	}
	for i, client := range k.clients {
		k.done.Go(func() {
			for n := i; ctx.Err() == nil; n++ {
				k.cycle(client, n%crowdNames)
			}
		})
	}
	t.Cleanup(func() {
		abort()
		k.done.Wait()
		if t.Failed() {
			t.Logf("the clients said at the end:\n%s", tail(k.log.String(), 40))
		}
	})
	return k
}

// cycle acquires, works and releases. It has no timeout: the library must see it through.
func (k *crowd) cycle(client *lockapi.Client, name int) {
	session := client.Session()
	grant, err := client.Mutex(fmt.Sprint("crowd", name)).Acquire(k.calls)
	if err != nil {
		k.fail("acquire: %v", err)
		return
	}
	k.granted()
	if now := client.Session(); session != 0 && now != session {
		k.fail("session %v was lost; it is %v now", session, now)
	}
	lock := &k.locks[name]
	writes, token := lock.writes.Load(), lock.token.Load()
	if uint64(grant.Token) <= token {
		k.fail("lock %d: token %d after %d", name, grant.Token, token)
	}
	runtime.Gosched()
	time.Sleep(crowdWork)
	pace()
	lock.writes.Store(writes + 1)
	lock.token.Store(uint64(grant.Token))
	lock.grants.Add(1)
	if err := grant.Release(k.calls); err != nil {
		k.fail("release: %v", err)
	}
}

func (k *crowd) granted() {
	k.grants.Add(1)
	k.mu.Lock()
	defer k.mu.Unlock()
	now := time.Now()
	k.gap, k.last = max(k.gap, now.Sub(k.last)), now
}

// fail records an error. Only the first few are printed.
func (k *crowd) fail(format string, args ...any) {
	if k.calls.Err() != nil {
		return
	}
	k.mu.Lock()
	k.failed++
	many := k.failed > 20
	k.mu.Unlock()
	if !many {
		k.t.Errorf(format, args...)
	}
}

// during runs do, waits until every lock has been granted again, and logs the longest gap between
// grants.
func (k *crowd) during(what string, do func()) {
	k.t.Helper()
	k.mu.Lock()
	k.gap, k.last = 0, time.Now()
	k.mu.Unlock()
	before, start := k.grants.Load(), time.Now()
	do()
	k.awaitGrants()
	k.mu.Lock()
	gap, failed := k.gap, k.failed
	k.mu.Unlock()
	k.t.Logf("%-40s %6.1f s, %5d grants, none for at most %v", what, time.Since(start).Seconds(), k.grants.Load()-before,
		gap.Round(time.Millisecond))
	if failed > 0 {
		k.t.Fatalf("%d errors at clients", failed)
	}
}

// awaitGrants waits until every name was granted once more.
func (k *crowd) awaitGrants() {
	k.t.Helper()
	var before [crowdNames]int64
	for i := range k.locks {
		before[i] = k.locks[i].grants.Load()
	}
	kit.WaitFor(k.t, "every name is granted", func() bool {
		for i := range k.locks {
			if k.locks[i].grants.Load() == before[i] {
				return false
			}
		}
		return true
	})
}

// end stops the clients and checks that no write was lost.
func (k *crowd) end() {
	k.t.Helper()
	k.stop()
	k.done.Wait()
	sessions := map[api.SessionID]bool{}
	for _, client := range k.clients {
		sessions[api.SessionID(client.Session())] = true
		assert.NoError(k.t, client.Close(k.calls), "close")
	}
	if len(sessions) != len(k.clients) || sessions[0] {
		k.t.Errorf("%d clients have %d sessions", len(k.clients), len(sessions))
	}
	for i := range k.locks {
		if writes, grants := k.locks[i].writes.Load(), k.locks[i].grants.Load(); writes != grants {
			k.t.Errorf("lock %d: %d of %d writes are lost", i, grants-writes, grants)
		}
	}
	k.t.Logf("%d grants to %d clients, no error", k.grants.Load(), len(k.clients))
}
