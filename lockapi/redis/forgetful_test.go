//go:build external

package redis_test

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/storetest"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

//fault:redis-grants-on-evicting-server
//fault:redis-volatile-long-ttl
func TestForgetfulSettingsAreRefused(t *testing.T) {
	t.Parallel()
	for settings, remedy := range map[string]string{
		"--maxmemory 1gb --maxmemory-policy volatile-lru": "set maxmemory-policy to noeviction",
		"--appendonly no":                "while it is in use: set appendonly yes",
		"--rename-command INFO OTHER":    "allow the command INFO",
		"--maxmemory 1gb":                "",
		"--maxmemory-policy allkeys-lru": "",
	} {
		s, ctx := startServer(t, strings.Fields(settings)...), storetest.Context(t)
		_, err := storetest.User(t, s.url(), lockapi.Options{TTL: 10*time.Second + time.Millisecond}).Mutex("x").Acquire(ctx)
		if remedy == "" {
			assert.NoError(t, err, settings)
			continue
		}
		require.ErrorIs(t, err, lockapi.ErrUnsupported, settings)
		assert.ErrorContains(t, err, remedy)
		assert.Zero(t, s.client.Exists(ctx, "x").Val(), settings)
		storetest.Hold(t, storetest.User(t, s.url()+"?ephemeral=true", longTTL).Mutex("x"))
	}
}

// A holder keeps its lock when its server begins to evict, and its client notices the correction.
func TestSettingsAreReadAgain(t *testing.T) {
	t.Parallel()
	s, ctx := startServer(t), storetest.Context(t)
	u := storetest.User(t, s.url(), longTTL)
	g := storetest.Hold(t, u.Mutex("held").WithMaxHold(time.Hour))
	require.NoError(t, s.client.Do(ctx, "CONFIG", "SET", "maxmemory", "1gb", "maxmemory-policy", "allkeys-lru").Err())
	require.NoError(t, s.client.Do(ctx, "CLIENT", "KILL", "TYPE", "normal").Err())
	_, err := u.Mutex("x").Acquire(ctx)
	require.ErrorIs(t, err, lockapi.ErrUnsupported)
	assert.NoError(t, g.Extend(ctx, 2*time.Hour))
	assert.NoError(t, g.Release(ctx))
	require.NoError(t, s.client.ConfigSet(ctx, "maxmemory-policy", "noeviction").Err())
	storetest.Hold(t, u.Mutex("x"))
}

func TestEvictingShardRefusesOnlyItsNames(t *testing.T) {
	t.Parallel()
	all, ctx := startMasters(t), storetest.Context(t)
	require.NoError(t, all[0].client.Do(ctx, "CONFIG", "SET", "maxmemory", "1gb", "maxmemory-policy", "allkeys-lfu").Err())
	u := storetest.User(t, clusterURL(all), longTTL)
	_, err := u.Mutex("b").Acquire(ctx) // slot 3300
	assert.ErrorIs(t, err, lockapi.ErrUnsupported)
	storetest.Hold(t, u.Mutex("a")) // slot 15495
}

// restartVolatile restarts the server with Redis's default of no append-only file.
func (s *server) restartVolatile() {
	s.stop()
	s.arguments = append(s.arguments, "--appendonly", "no")
	s.start()
}

// Both clients were connected before the restart.
//
//fault:redis-grants-after-restart
func TestRestartWithoutAppendOnlyFile(t *testing.T) {
	t.Parallel()
	s, ctx := startServer(t), storetest.Context(t)
	holder, rival := storetest.User(t, s.url(), lockapi.Options{}), storetest.User(t, s.url(), lockapi.Options{})
	g := storetest.Hold(t, holder.Mutex("x"))
	waiting := storetest.Queue(t, rival.Mutex("x"))
	killed := time.Now()
	s.restartVolatile()
	require.NoError(t, s.client.Set(ctx, "taken", "theirs", 0).Err())
	for _, name := range []string{"free", "taken"} {
		if _, err := rival.Mutex(name).TryAcquire(ctx); time.Since(killed) < 12500*time.Millisecond {
			assert.ErrorIs(t, err, lockapi.ErrUnavailable, name)
			assert.NotErrorIs(t, err, lockapi.ErrNotAcquired, name)
			assert.ErrorContains(t, err, "appendonly", name)
		}
	}
	next := storetest.Granted(t, waiting)
	assert.Greater(t, time.Since(killed), 12500*time.Millisecond)
	assert.False(t, g.Valid())
	assert.Greater(t, next.Token, g.Token)
}

// The setting does not prove that the file has survived. The first request after the restart is
// sent unjudged, or comes from a client that judges nothing, and creates another counter.
//
//fault:redis-trusts-its-setting
func TestRestartWithoutTheVolume(t *testing.T) {
	t.Parallel()
	s, ctx := startServer(t), storetest.Context(t)
	g := storetest.Hold(t, storetest.User(t, s.url(), lockapi.Options{}).Mutex("x"))
	killed := time.Now()
	s.stop()
	s.isNew = true
	s.start()
	for _, name := range []string{"without a counter", "with a new one"} {
		_, err := storetest.User(t, s.url(), lockapi.Options{}).Mutex("x").TryAcquire(ctx)
		if time.Since(killed) < 12500*time.Millisecond {
			assert.ErrorIs(t, err, lockapi.ErrUnavailable, name)
			assert.ErrorContains(t, err, "token counter", name)
		}
		storetest.Hold(t, storetest.User(t, s.url()+"?ephemeral=true", longTTL).Mutex(name))
	}
	storetest.Hold(t, storetest.User(t, s.url()+"?durable=true", longTTL).Mutex("declared"))
	_, err := storetest.User(t, s.url(), lockapi.Options{}).Mutex("x").Acquire(ctx)
	require.NoError(t, err)
	assert.Greater(t, time.Since(killed), 12500*time.Millisecond)
	assert.False(t, g.Valid())
}

// The client learns of the restart only from the connection that carries its request.
//
//fault:redis-judges-only-before-request
func TestRestartDuringARequest(t *testing.T) {
	t.Parallel()
	before, ctx := startServer(t), storetest.Context(t)
	var after atomic.Pointer[server]
	var moved atomic.Bool
	proxy := servers.Proxy(t, func(c *tcpproxy.Conn) {
		if moved.Load() {
			c.Forward(after.Load().address, func(tcpproxy.Chunk) bool { return true })
			return
		}
		c.Forward(before.address, func(chunk tcpproxy.Chunk) bool {
			if chunk.FromClient && strings.Contains(string(chunk.Data), "next-name") && !moved.Swap(true) {
				_ = c.Client.Close()
			}
			return true
		})
	})
	// With one connection, the retry needs a new one.
	u := storetest.User(t, "redis://"+proxy.Address()+"?pool_size=1", longTTL)
	storetest.Hold(t, u.Mutex("first-name"))
	after.Store(startServer(t, "--appendonly", "no"))
	_, err := u.Mutex("next-name").TryAcquire(ctx)
	assert.ErrorIs(t, err, lockapi.ErrUnsupported)
}

// Another release's client, or one with ephemeral=true, hands the lock to a waiter that must not
// take it.
//
//fault:redis-handoff-after-restart
func TestHandoffOnAForgetfulServer(t *testing.T) {
	withoutPolls(t)
	s, ctx := startServer(t), storetest.Context(t)
	g := storetest.Hold(t, storetest.User(t, s.url()+"?ephemeral=true", longTTL).Mutex("x"))
	waiting, id := enqueue(t, s, storetest.User(t, s.url(), longTTL))
	require.NoError(t, s.client.ConfigSet(ctx, "appendonly", "no").Err())
	require.NoError(t, s.client.Do(ctx, "CLIENT", "KILL", "TYPE", "pubsub").Err())
	assert.Equal(t, id, awaitSubscriber(t, s))
	require.NoError(t, g.Release(ctx))
	kit.WaitFor(t, "the waiter gives the lock back", func() bool { return s.client.Exists(ctx, "x", queueOfX).Val() == 0 })
	waiting.Cancel()
	_, err := waiting.Result()
	assert.Error(t, err)
}

func TestRedlockCountsAForgetfulServerAsDown(t *testing.T) {
	t.Parallel()
	all, ctx := startServers(t, 3), storetest.Context(t)
	all[0].restartVolatile()
	log := make(lines, 100)
	logger := slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	u := storetest.User(t, urlOf(all), lockapi.Options{TTL: time.Minute, Logger: logger})
	n := 0
	kit.WaitFor(t, "the client warns", func() bool {
		n++
		storetest.Hold(t, u.Mutex(fmt.Sprint("x", n)))
		return len(log) > 0
	})
	assert.Contains(t, <-log, "appendonly")

	all[1].stop()
	b := storetest.Open(t, urlOf(all))
	_, err := b.Do(ctx, acquireX(openSession(t, b)))
	assert.ErrorIs(t, err, lockapi.ErrUnavailable, "the stopped server can return")
	all[1].restartVolatile()
	_, err = b.Do(ctx, acquireX(openSession(t, b)))
	assert.ErrorIs(t, err, lockapi.ErrUnsupported)
}
