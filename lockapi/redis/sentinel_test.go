//go:build external

package redis_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/pause"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// startSentinels starts three sentinels, and waits until they know each other and one replica.
func startSentinels(t *testing.T, host, port string) (all []*server) {
	t.Helper()
	text := fmt.Sprintf("sentinel monitor locks %s %s 2\nsentinel down-after-milliseconds locks 500\n"+
		"sentinel failover-timeout locks 1000\n", host, port)
	for range 3 {
		config := filepath.Join(t.TempDir(), "sentinel.conf")
		require.NoError(t, os.WriteFile(config, []byte(text), 0o600))
		all = append(all, launch(t, []string{config, "--sentinel"}))
	}
	for _, s := range all {
		kit.WaitFor(t, "the sentinel knows all servers", func() bool {
			return strings.Contains(s.client.Info(t.Context(), "sentinel").Val(), "slaves=1,sentinels=3")
		})
	}
	return all
}

// A host with the master and the client's sentinel is paused, and their connections stay open. The
// client finds the new master through another sentinel, and keeps its lock.
func TestSilentMasterAndSentinel(t *testing.T) {
	t.Parallel()
	const ttl = 12 * time.Second
	master, ctx := startServer(t, "--repl-diskless-sync", "no"), storetest.Context(t)
	host, port, _ := net.SplitHostPort(master.address)
	replica := startServer(t, "--replicaof", host, port)
	kit.WaitFor(t, "the replica is connected", func() bool {
		return strings.Contains(replica.client.Info(ctx, "replication").Val(), "master_link_status:up")
	})
	all := startSentinels(t, host, port)
	url := fmt.Sprintf("redis://%s,%s,%s?mode=sentinel&master_name=locks", all[0].address, all[1].address, all[2].address)
	kept := storetest.Hold(t, storetest.User(t, url, lockapi.Options{TTL: ttl}).Mutex("kept"))
	kit.WaitFor(t, "the replica has the lock", func() bool { return replica.client.Exists(ctx, "kept").Val() == 1 })
	followed := slices.IndexFunc(all, func(s *server) bool {
		return strings.Contains(s.client.ClientList(ctx).Val(), "flags=P") // a subscriber
	})
	require.NoError(t, pause.Processes(master.process.Process, all[followed].process.Process))
	paused := time.Now()
	kit.WaitFor(t, "a renewal or a loss", func() bool {
		return kept.Err() != nil || kept.ValidUntil().After(paused.Add(ttl))
	})
	require.NoError(t, kept.Err())
	_, err := storetest.User(t, url, lockapi.Options{}).Mutex("kept").TryAcquire(ctx)
	require.ErrorIs(t, err, lockapi.ErrNotAcquired, "a new client")
}
