//go:build external

package redis_test

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/pause"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

func startServers(t *testing.T, n int) []*server {
	t.Helper()
	var all []*server
	for range n {
		all = append(all, startServer(t))
	}
	return all
}

// urlOf is the URL of independent servers.
func urlOf(all []*server) string {
	var addresses []string
	for _, s := range all {
		addresses = append(addresses, s.address)
	}
	return "redis://" + strings.Join(addresses, ",") + "?mode=redlock"
}

// awaitKey waits until all servers have a held lock's key. An acquire leaves out a server that is
// slower than the quorum, which then gets the key with a renewal.
func awaitKey(t *testing.T, all []*server, key string) {
	t.Helper()
	for _, s := range all {
		kit.WaitFor(t, "the key is on "+s.address, func() bool { return s.client.Exists(t.Context(), key).Val() == 1 })
	}
}

// Locking continues while a minority of the servers is dead or hung. Without a quorum it fails, and
// the error lists the missing servers.
func TestRedlockFailures(t *testing.T) {
	t.Parallel()
	all := startServers(t, 5)
	u, ctx := storetest.User(t, urlOf(all), lockapi.Options{TTL: 10 * time.Second}), storetest.Context(t)
	kept, err := u.Mutex("kept").Acquire(ctx)
	require.NoError(t, err)
	awaitKey(t, all, "kept")
	all[0].stop()
	require.NoError(t, pause.Processes(all[1].process.Process)) // it hangs
	other := storetest.User(t, urlOf(all), lockapi.Options{})
	_, err = other.Mutex("kept").TryAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrNotAcquired, "another client")
	for range 3 {
		g, err := other.Mutex("x").Acquire(ctx)
		require.NoError(t, err)
		require.NoError(t, g.Release(ctx))
	}
	renewed(t, 10*time.Second, kept)
	all[2].stop()
	if _, err := storetest.Open(t, urlOf(all)).Inspect(ctx, backend.Query{Name: "kept"}); !errors.Is(err,
		lockapi.ErrUnavailable) ||
		!strings.Contains(err.Error(), all[0].address) || strings.Contains(err.Error(), all[4].address) {
		t.Errorf("without a majority: %v", err)
	}
	storetest.AwaitLost(t, kept) // by the client's clock
	require.ErrorIs(t, kept.Release(ctx), lockapi.ErrUnknown)
	require.NotErrorIs(t, kept.Release(ctx), lockapi.ErrLost)
	require.NoError(t, all[1].process.Process.Signal(syscall.SIGCONT))
	_, err = other.Mutex("kept").Acquire(storetest.Context(t)) // the leases have used up much of ctx
	assert.NoError(t, err, "with a majority again")
}

// The next token is higher, even if the server that chose the last one is down.
func TestRedlockTokens(t *testing.T) {
	all := startServers(t, 3)
	u, ctx := storetest.User(t, urlOf(all), lockapi.Options{}), storetest.Context(t)
	all[0].client.Set(ctx, "lockd:token", tokenAhead(), 0)
	g, err := u.Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	require.NoError(t, g.Release(ctx))
	all[0].stop()
	if next, err := u.Mutex("x").Acquire(ctx); err != nil || next.Token <= g.Token {
		t.Errorf("%+v, %v; want a token greater than %d", next, err, g.Token)
	}
}

// The next renewal restores a lock on a server that has lost it. If a majority has lost it, the
// grant is lost even if the lock is free, because another client may have held it in between.
func TestRedlockRestores(t *testing.T) {
	t.Parallel()
	all := startServers(t, 3)
	u, ctx := storetest.User(t, urlOf(all), lockapi.Options{TTL: 10 * time.Second}), storetest.Context(t)
	g, err := u.Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	awaitKey(t, all, "x")
	for _, s := range all {
		s.stop()
		s.start()
		awaitKey(t, all, "x")
	}
	if !g.Valid() {
		t.Fatalf("the lock is lost: %v", g.Err())
	}
	for _, s := range all[1:] {
		s.client.FlushAll(ctx)
	}
	storetest.AwaitLost(t, g)
}

// A lock is on two of three servers, and one of them goes down. The renewal cannot confirm the
// lock, but the remaining key must exclude others for as long as the holder was promised.
func TestRedlockKeepsUnconfirmedKeys(t *testing.T) {
	t.Parallel()
	all := startServers(t, 3)
	all[0].stop()
	g := storetest.Hold(t, storetest.User(t, urlOf(all), lockapi.Options{TTL: 10 * time.Second}).Mutex("x"))
	all[0].start()
	all[1].stop()
	promised := storetest.LastPromise(t, g)
	storetest.Hold(t, storetest.User(t, urlOf(all), lockapi.Options{}).Mutex("x"))
	require.Greater(t, time.Now(), promised, "the next holder started before ValidUntil")
}

// Clients of other libraries hold a lock if they have its key on a majority.
func TestNativeRedlock(t *testing.T) {
	all := startServers(t, 3)
	u, ctx := storetest.User(t, urlOf(all), lockapi.Options{}), storetest.Context(t)
	try := 0
	kit.WaitFor(t, "what is not enough is given back", func() bool { // except on a server that responds too late
		try++
		name := fmt.Sprint("theirs", try)
		for _, s := range all[:2] {
			s.client.SetNX(ctx, name, "theirs", 0)
		}
		if _, err := u.Mutex(name).TryAcquire(ctx); !errors.Is(err, lockapi.ErrNotAcquired) {
			t.Errorf("while another has a majority: %v", err)
		}
		for _, s := range all[:2] {
			s.client.Del(ctx, name)
		}
		return all[2].client.Exists(ctx, name).Val() == 0
	})
	all[1].client.SetNX(ctx, "x", "theirs", 0)
	g, err := u.Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	v, err := storetest.List(ctx, u, "")
	if err != nil || len(v) != 1 || v[0].Holders[0].Token != g.Token {
		t.Errorf("shown as %+v, %v", v, err)
	}
}
