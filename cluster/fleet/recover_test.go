package fleet

import (
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// declareLost is lockd fleet recover. It returns the lost cluster's ID.
func (f *testFleet) declareLost(r *testReplica) (cluster string) {
	f.t.Helper()
	f.awaitWaiting(r, "lockd fleet recover")
	cluster, err := admin.Of(r.node.Server().Node()).DeclareLost()
	require.NoError(f.t, err)
	return cluster
}

// The successor is lost too, while it waits for the old leases. Its log has the best of the old
// ones, so the next recovery must use that, and not the old log of whichever replica is left.
//
//fault:old-log-outlasts-restore
func TestSecondLossKeepsTheRestoredLog(t *testing.T) {
	f := newTestFleet(t, func(c *Config) { c.Voters, c.Client.TTL = 1, time.Hour })
	all := f.start(3)
	voter := f.awaitShape(all, 1, 2)[0]
	survivors := without(all, voter)
	f.hold(voter, "x")
	held := voter.status().AppliedIndex
	require.Eventually(t, "the survivors' logs to have the session", func() bool {
		return min(survivors[0].status().AppliedIndex, survivors[1].status().AppliedIndex) >= held
	})
	f.crash(voter)
	first := f.declareLost(survivors[0])

	for _, r := range survivors {
		require.Eventually(t, "a survivor to give up its old log for the restored one", func() bool {
			record, err := datadir.ReadIdentity(r.config.DataDir)
			return err == nil && record.Previous.Cluster.String() == first && record.Previous.LastIndex == 0
		})
	}
	founder := survivors[0]
	if founder.status().Leader != founder.ID() {
		founder = survivors[1]
	}
	f.crash(founder)
	second := f.declareLost(without(survivors, founder)[0])
	require.Eventually(t, "a restore of the successor's log", func() bool {
		return strings.Contains(f.log.String(), "from_cluster="+second)
	})
}
