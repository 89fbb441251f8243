//go:build external

package redis_test

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/redis"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// One server lacks the holder's key, as after a restart.
func TestRefusedRedlockAttemptWakesNobody(t *testing.T) {
	all, ctx := startServers(t, 3), storetest.Context(t)
	u := storetest.User(t, urlOf(all), lockapi.Options{TTL: time.Minute})
	for _, s := range all[1:] {
		require.NoError(t, s.client.Set(ctx, "x", "theirs", 0).Err())
	}
	u.Mutex("x").AcquireAsync(ctx)
	u.All(lockapi.Shared("x")).AcquireAsync(ctx)
	ran := func(command string) bool {
		return strings.Contains(all[0].client.Info(ctx, "commandstats").Val(), "cmdstat_"+command+":")
	}
	kit.WaitFor(t, "an attempt is undone", func() bool { return ran("del") })
	assert.False(t, ran("publish"))
}

func TestFailingRenewalsStallEveryLock(t *testing.T) {
	t.Parallel()
	s, ctx, log := startServer(t), storetest.Context(t), make(lines, 100)
	b := storetest.Open(t, s.url()).(*redis.Backend)
	defer b.ReportOutages(slog.New(slog.NewTextHandler(log, nil)))()
	u, err := lockapi.New(b, lockapi.Options{TTL: 20 * time.Second})
	require.NoError(t, err)
	defer u.Close(ctx)
	storetest.Hold(t, u.Mutex("x"))
	require.NoError(t, s.client.ConfigSet(ctx, "min-replicas-to-write", "1").Err())
	defer s.client.ConfigSet(ctx, "min-replicas-to-write", "0")
	kit.WaitFor(t, "the outage is logged", func() bool { return len(log) > 0 })
	assert.Contains(t, <-log, "Redis is unavailable")
	assert.ErrorContains(t, b.Stalled("y"), "NOREPLICAS")
}

// Sentinel does not announce the new master, because the other replica cannot synchronize with it.
func TestUnannouncedFailover(t *testing.T) {
	t.Parallel()
	old := startServer(t, "--min-replicas-to-write", "2", "--repl-diskless-sync", "no")
	host, port, _ := net.SplitHostPort(old.address)
	next := startServer(t, "--replicaof", host, port)
	startServer(t, "--replicaof", host, port, "--replica-priority", "0")
	require.NoError(t, next.client.Do(t.Context(), "ACL", "SETUSER", "default", "-psync", "-sync").Err())
	kit.WaitFor(t, "both replicas are connected", func() bool { return old.client.Incr(t.Context(), "n").Err() == nil })
	config := filepath.Join(t.TempDir(), "sentinel.conf")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, "sentinel monitor locks %s %s 1\n", host, port), 0o600))
	sentinel, ctx := launch(t, []string{config, "--sentinel"}), storetest.Context(t)
	u := storetest.User(t, "redis://"+sentinel.address+"?mode=sentinel&master_name=locks",
		lockapi.Options{TTL: time.Minute})
	held := storetest.Hold(t, u.Mutex("x"))
	kit.WaitFor(t, "the replica has the lock", func() bool { return next.client.Exists(ctx, "x").Val() == 1 })
	kit.WaitFor(t, "the failover begins", func() bool {
		return sentinel.client.Do(ctx, "SENTINEL", "FAILOVER", "locks").Err() == nil
	})
	kit.WaitFor(t, "the old master refuses writes", func() bool { return old.client.Incr(ctx, "n").Err() != nil })
	require.NoError(t, held.Release(ctx))
	assert.Zero(t, next.client.Exists(ctx, "x").Val())
}
