//go:build external

package redis_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/pause"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// startCluster starts a Redis Cluster of three masters, and returns its URL.
func startCluster(t *testing.T) string {
	t.Helper()
	return clusterURL(startMasters(t))
}

func clusterURL(all []*server) string {
	return "redis://" + all[0].address + "," + all[1].address + "?mode=cluster&durable=true" // no slot has a counter yet
}

// startMasters starts the masters of a cluster, each with a third of the slots.
func startMasters(t *testing.T) (all []*server) {
	t.Helper()
	ctx := storetest.Context(t)
	for i := range 3 {
		bus := freePort(t)
		s := startServer(t, "--cluster-enabled", "yes", "--cluster-port", bus, "--cluster-node-timeout", "2000")
		require.NoError(t, s.client.ClusterAddSlotsRange(ctx, i*16384/3, (i+1)*16384/3-1).Err())
		_, port, _ := net.SplitHostPort(s.address)
		for _, other := range all {
			require.NoError(t, other.client.Do(ctx, "CLUSTER", "MEET", "127.0.0.1", port, bus).Err())
		}
		all = append(all, s)
	}
	for _, s := range all {
		kit.WaitFor(t, "the cluster is complete", func() bool {
			info := s.client.ClusterInfo(ctx).Val()
			return strings.Contains(info, "cluster_state:ok") && strings.Contains(info, "cluster_known_nodes:3")
		})
	}
	return all
}

// One master responds to no script, and has a backlog. The locks on another master still work.
func TestSlowShard(t *testing.T) {
	t.Parallel()
	all, ctx := startMasters(t), storetest.Context(t)
	u := storetest.User(t, clusterURL(all), longTTL)
	const fast, slow = "{b}", "{a}" // in the first and the last third of the slots
	require.NoError(t, storetest.Hold(t, u.Mutex(slow)).Release(ctx))
	require.NoError(t, all[2].client.Do(ctx, "CLIENT", "PAUSE", time.Hour.Milliseconds(), "WRITE").Err())
	var backlog []*lockapi.Pending
	for i := range 100 {
		backlog = append(backlog, u.Mutex(fmt.Sprint(slow, i)).AcquireAsync(ctx))
		// Each cycle behind the backlog would take a timeout, and together they would exceed ctx.
		g, err := u.Mutex(fmt.Sprint(fast, i)).Acquire(ctx)
		require.NoError(t, err)
		require.NoError(t, g.Release(ctx))
	}
	require.NoError(t, all[2].client.ClientUnpause(ctx).Err())
	for _, waiting := range backlog {
		storetest.Granted(t, waiting)
	}
}

// A slot moves to another master after the client has loaded the slots. The old one redirects the
// client or, as in a failover, does not respond.
func TestMovedSlot(t *testing.T) {
	t.Parallel()
	// "f" is on the old master, which the client has then checked already.
	for _, first := range []string{"a", "f"} {
		t.Run("redirect after "+first, func(t *testing.T) { testMovedSlot(t, first, false) })
		t.Run("silence after "+first, func(t *testing.T) { testMovedSlot(t, first, true) })
	}
}

func testMovedSlot(t *testing.T, first string, silent bool) {
	t.Parallel()
	all, ctx := startMasters(t), storetest.Context(t)
	for _, s := range all { // or the silent master would soon take the others down
		require.NoError(t, s.client.ConfigSet(ctx, "cluster-require-full-coverage", "no").Err())
	}
	u := storetest.User(t, clusterURL(all)+"&read_timeout=500ms", longTTL)
	require.NoError(t, storetest.Hold(t, u.Mutex(first)).Release(ctx))
	slot, target := all[0].client.ClusterKeySlot(ctx, "b").Val(), all[1].client.ClusterMyID(ctx).Val()
	require.NoError(t, all[1].client.Do(ctx, "CLUSTER", "SETSLOT", slot, "IMPORTING",
		all[0].client.ClusterMyID(ctx).Val()).Err())
	for _, s := range []*server{all[1], all[0], all[2]} {
		require.NoError(t, s.client.Do(ctx, "CLUSTER", "SETSLOT", slot, "NODE", target).Err())
	}
	if silent {
		require.NoError(t, pause.Processes(all[0].process.Process))
	}
	soon, cancel := context.WithTimeout(ctx, 30*time.Second) // go-redis reloads the slots after a minute
	defer cancel()
	_, err := u.Mutex("b").Acquire(soon)
	require.NoError(t, err)
	require.EqualValues(t, 1, all[1].client.Exists(ctx, "b").Val())
}

// In a cluster, names are on different servers. Only those with the same tag can be acquired
// together.
func TestCluster(t *testing.T) {
	t.Parallel()
	url, ctx := startCluster(t), storetest.Context(t)
	u, other := storetest.User(t, url, lockapi.Options{TTL: 10 * time.Second}), storetest.User(t, url, lockapi.Options{})
	var held []*lockapi.Grant
	for i := range 20 {
		g, err := u.Mutex(fmt.Sprintf("x%d", i)).Acquire(ctx)
		require.NoError(t, err)
		held = append(held, g)
	}
	both, err := u.All(lockapi.Exclusive("{order-7}/stock"), lockapi.Exclusive("{order-7}/bill")).Acquire(ctx)
	require.NoError(t, err)
	if _, err := u.All(lockapi.Exclusive("a"), lockapi.Exclusive("b")).Acquire(ctx); !errors.Is(err,
		lockapi.ErrUnsupported) {
		t.Errorf("names on different servers: %v", err)
	}
	if v, err := storetest.List(ctx, other, "x"); err != nil || len(v) != len(held) {
		t.Errorf("%d locks are listed, %v", len(v), err)
	}
	renewed(t, 10*time.Second, append(held, both)...)
	waiting := other.Mutex("x0").AcquireAsync(ctx)
	assert.NoError(t, held[0].Release(ctx))
	if g, err := waiting.Result(); err != nil || g.Token <= held[0].Token {
		t.Errorf("%+v, %v; want a token greater than %d", g, err, held[0].Token)
	}
}

// If the master dies, locking continues on the replica that the sentinels promote.
func TestSentinel(t *testing.T) {
	t.Parallel()
	master, ctx := startServer(t), storetest.Context(t)
	host, port, _ := net.SplitHostPort(master.address)
	replica := startServer(t, "--replicaof", host, port)
	kit.WaitFor(t, "the replica is connected", func() bool {
		return strings.Contains(replica.client.Info(ctx, "replication").Val(), "master_link_status:up")
	})
	config := filepath.Join(t.TempDir(), "sentinel.conf")
	text := fmt.Sprintf("sentinel monitor locks %s %s 1\nsentinel down-after-milliseconds locks 500\nsentinel "+
		"failover-timeout locks 5000\n", host, port)
	require.NoError(t, os.WriteFile(config, []byte(text), 0o600))
	sentinel := launch(t, []string{config, "--sentinel"})
	kit.WaitFor(t, "the sentinel knows the replica", func() bool {
		return strings.Contains(sentinel.client.Info(ctx, "sentinel").Val(), "slaves=1")
	})
	u := storetest.User(t, "redis://"+sentinel.address+"?mode=sentinel&master_name=locks",
		lockapi.Options{TTL: 20 * time.Second})
	kept, err := u.Mutex("kept").Acquire(ctx)
	require.NoError(t, err)
	kit.WaitFor(t, "the replica has the lock", func() bool { return replica.client.Exists(ctx, "kept").Val() == 1 })
	master.stop()
	next, err := u.Mutex("x").Acquire(ctx)
	if err != nil || next.Token <= kept.Token || !kept.Valid() {
		t.Errorf("%+v, %v; and the lock of before the failover is valid: %v", next, err, kept.Valid())
	}
	if n := replica.client.Exists(ctx, "x").Val(); n != 1 {
		t.Error("the lock is not on the new master")
	}
}
