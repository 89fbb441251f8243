//go:build external

package redis_test

import (
	"bytes"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/storetest"
	"github.com/lockd-io/lockd/test/kit/tcpproxy"
)

// Behind a sharding proxy, All(a, b) would write b on a's server, where Mutex(b) does not look.
//
//fault:split-keyspace-unchecked
//fault:redis-grants-unchecked
func TestSplitKeyspaceIsRefused(t *testing.T) {
	shards, ctx := []*redistest.Server{redistest.Start(t, false), redistest.Start(t, false)}, storetest.Context(t)
	split := "redis://" + redistest.ShardingProxy(t, shards...)
	m := storetest.User(t, split, longTTL).Mutex("{a}x")
	_, err := m.TryAcquire(ctx)
	require.ErrorIs(t, err, lockapi.ErrUnsupported)
	assert.ErrorContains(t, err, "proxy")
	_, err = m.Acquire(ctx)
	require.ErrorIs(t, err, lockapi.ErrUnsupported)
	for _, shard := range shards {
		assert.Equal(t, []string{"lockd:token"}, shard.Client.Keys(ctx, "*").Val(), "only the test's own key")
	}

	// These keep all keys on one server.
	storetest.Hold(t, storetest.User(t, split+"?prefix={a}&durable=true", longTTL).Mutex("x"))
	storetest.Hold(t, storetest.User(t, "redis://"+redistest.ShardingProxy(t, shards[0]), longTTL).Mutex("x"))
}

// The proxy makes SET NX overwrite a hash, as Kvrocks does. Package test/external/stores runs that.
//
//fault:store-commands-unchecked
func TestWrongCommandIsRefused(t *testing.T) {
	s := startServer(t)
	proxy := servers.Proxy(t, func(c *tcpproxy.Conn) {
		c.Forward(s.address, func(chunk tcpproxy.Chunk) bool {
			copy(chunk.Data, bytes.ReplaceAll(chunk.Data, []byte("'NX'"), []byte("'XX'")))
			return true
		})
	})
	_, err := storetest.User(t, "redis://"+proxy.Address(), longTTL).Mutex("x").Acquire(storetest.Context(t))
	require.ErrorIs(t, err, lockapi.ErrUnsupported)
	assert.ErrorContains(t, err, "SET NX overwrites a hash (the server reports redis_version:")
}

// A refused server counts as down, and gets no key from an acquire or a renewal.
func TestRedlockWithARefusedServer(t *testing.T) {
	t.Parallel()
	const ttl = 5 * time.Second
	all, ctx := startServers(t, 2), storetest.Context(t)
	shards := []*redistest.Server{redistest.Start(t, false), redistest.Start(t, false)}
	log := make(lines, 100)
	logger := slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	url := redlockAt(all[0].address, all[1].address, redistest.ShardingProxy(t, shards...))
	u := storetest.User(t, url, lockapi.Options{TTL: ttl, Logger: logger})
	kit.WaitFor(t, "the client warns", func() bool {
		_ = storetest.Hold(t, u.Mutex("x")).Release(ctx)
		return len(log) > 0 && strings.Contains(<-log, "proxy")
	})
	renewed(t, ttl, storetest.Hold(t, u.Mutex("x")))
	for _, shard := range shards {
		assert.Zero(t, shard.Client.Exists(ctx, "x").Val())
	}
}

// A server that loses the check's keys, as an evicting one can, is not refused.
//
//fault:lost-keys-refuse-a-store
func TestLostKeysAreNoProof(t *testing.T) {
	s := startServer(t)
	var flushes atomic.Int64
	proxy := servers.Proxy(t, func(c *tcpproxy.Conn) {
		c.Forward(s.address, func(chunk tcpproxy.Chunk) bool {
			if bytes.HasPrefix(chunk.Data, []byte("*2\r\n$3\r\ndel\r\n")) {
				s.client.FlushAll(c.Context())
				flushes.Add(1)
			}
			return true
		})
	})
	storetest.Hold(t, storetest.User(t, "redis://"+proxy.Address(), longTTL).Mutex("x"))
	assert.Greater(t, flushes.Load(), int64(1))
}

// A mutex needs less than the check does.
func TestCheckUnderACLs(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	for _, rules := range [][]any{
		{"~x", "~lockd:token", "~lockd:queue:x", "+@all"},
		{"~*", "+@all", "-@write", "(~x ~lockd:token ~lockd:queue:x +@write)"}, // denied within the script
		{"~*", "+@all", "-@hash", "-pubsub"},
		{"~*", "+@all", "-@dangerous", "+info", "-script"},
	} {
		command := append([]any{"ACL", "SETUSER", "app", "reset", "on", ">secret", "&*"}, rules...)
		require.NoError(t, s.client.Do(ctx, command...).Err())
		g, err := storetest.User(t, "redis://app:secret@"+s.address, longTTL).Mutex("x").TryAcquire(ctx)
		require.NoError(t, err, "%v", rules)
		require.NoError(t, g.Release(ctx), "%v", rules)
		assert.Equal(t, []string{"lockd:token"}, s.client.Keys(ctx, "*").Val(), "%v", rules)
	}
}

// A full server cannot be checked, but a try does not wait for that.
//
//fault:redis-try-waits-for-check
func TestTryOnAnUncheckedServer(t *testing.T) {
	s, ctx := startServer(t), storetest.Context(t)
	s.client.Set(ctx, "x", "theirs", 0)
	require.NoError(t, s.client.ConfigSet(ctx, "maxmemory", "1").Err())
	b := storetest.Open(t, s.url())
	r, err := b.Do(ctx, acquireX(openSession(t, b)))
	require.NoError(t, err)
	assert.Equal(t, api.StatusBusy, r.Status)

	require.NoError(t, s.client.ConfigSet(ctx, "maxmemory", "0").Err())
	require.NoError(t, s.client.ConfigResetStat(ctx).Err())
	_, err = b.Do(ctx, acquireX(openSession(t, b)))
	require.NoError(t, err)
	assert.Positive(t, s.calls("del"), "the next acquire checks the server")
}

// The check takes two requests, once for all of a client's goroutines.
func TestCostOfTheCheck(t *testing.T) {
	s := startServer(t)
	var requests atomic.Int64
	proxy := servers.Proxy(t, func(c *tcpproxy.Conn) {
		var responded atomic.Bool // a request can arrive in several chunks
		responded.Store(true)
		c.Forward(s.address, func(chunk tcpproxy.Chunk) bool {
			if !chunk.FromClient {
				responded.Store(true)
			} else if bytes.Contains(chunk.Data, []byte("\x00check")) && responded.Swap(false) {
				requests.Add(1)
			}
			return true
		})
	})
	u := storetest.User(t, "redis://"+proxy.Address()+"?read_timeout=1m", longTTL)
	var all []*lockapi.Pending
	for _, name := range []string{"a", "b", "c", "d"} {
		all = append(all, u.Mutex(name).AcquireAsync(t.Context()))
	}
	for _, pending := range all {
		storetest.Granted(t, pending)
	}
	storetest.Hold(t, u.Mutex("e"))
	assert.EqualValues(t, 2, requests.Load())
}
