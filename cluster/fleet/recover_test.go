package fleet

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// declareLost is lockd fleet recover. It returns the lost cluster's ID.
func (f *testFleet) declareLost(r *testReplica) (cluster string) {
	f.t.Helper()
	f.awaitWaiting(r, "lost quorum")
	cluster, err := r.node.Server().Admin().DeclareLost()
	require.NoError(f.t, err)
	return cluster
}

// The successor is lost too, while it waits for the old leases. Its log has the best of the old
// ones, so the next recovery must use that, and not the old log of whichever replica is left.
//
//fault:old-log-outlasts-restore
func TestSecondLossKeepsTheRestoredLog(t *testing.T) {
	kit.Large(t)
	bubble.Test(t, testSecondLossKeepsTheRestoredLog)
}

func testSecondLossKeepsTheRestoredLog(t *testing.T) {
	f := newTestFleet(t, func(c *Config) { c.Voters, c.Client.TTL = 1, time.Hour })
	all := f.start(3)
	voter := f.awaitShape(all, 1, 2)[0]
	survivors := without(all, voter)
	f.hold(voter, "x")
	held := voter.status().AppliedIndex
	kit.WaitFor(t, "the survivors' logs to have the session", func() bool {
		return min(survivors[0].status().AppliedIndex, survivors[1].status().AppliedIndex) >= held
	})
	f.crash(voter)
	first := f.declareLost(survivors[0])

	for _, r := range survivors {
		kit.WaitFor(t, "a survivor to give up its old log for the restored one", func() bool {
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
	kit.WaitFor(t, "a restore of the successor's log", func() bool {
		return strings.Contains(f.log.String(), "from_cluster="+second)
	})
}

// loseTheVoter stores a value, and kills the only voter, which stays listed. The survivor has the
// default directory.
func (f *testFleet) loseTheVoter() (voter, survivor *testReplica) {
	f.t.Helper()
	voter = f.start(1)[0]
	c, _ := f.listDefault()
	survivor = f.open(c)[0]
	f.store(voter)
	stored := voter.status().AppliedIndex
	kit.WaitFor(f.t, "the survivor's log to have the value", func() bool {
		return survivor.status().AppliedIndex >= stored
	})
	voter.kill()
	return voter, survivor
}

// The only survivor is stopped while the recovery waits for discovery.
//
//fault:survivor-deletes-its-log
func TestSurvivorKeepsItsDirectory(t *testing.T) { bubble.Test(t, testSurvivorKeepsItsDirectory) }

func testSurvivorKeepsItsDirectory(t *testing.T) {
	f := newTestFleet(t, func(c *Config) { c.Client.TTL = 3 * time.Second })
	voter, survivor := f.loseTheVoter()
	f.declareLost(survivor)
	err := survivor.Close(t.Context())
	require.ErrorContains(t, err, "keeps its directory", "want an error")
	f.unlist(voter)
	f.requireStored(f.launch(survivor.config))
}

// The first replacement remembers the lost cluster, but cannot pass that on.
func TestReplacingEveryReplicaTwice(t *testing.T) {
	kit.Large(t)
	bubble.Test(t, testReplacingEveryReplicaTwice)
}

func testReplacingEveryReplicaTwice(t *testing.T) {
	f := newTestFleet(t, nil)
	voter, survivor := f.loseTheVoter()
	f.unlist(voter)
	first := f.launch(f.list())
	f.awaitWaiting(first, "every replica twice")
	f.crash(survivor)
	second := f.launch(f.list())
	f.awaitWaiting(second, "no cluster yet")
	kit.WaitFor(t, "readiness", func() bool { return second.Ready() == nil })
	require.Error(t, second.Health(), "a cluster has formed next to a replica that knows of the old one")
	f.leave(first)
	f.token(second)
}

// The longest lease shrinks with every entry of a grace period, which must not hold up the end.
func TestLastReplicaClosesInTheGracePeriod(t *testing.T) {
	bubble.Test(t, testLastReplicaClosesInTheGracePeriod)
}

func testLastReplicaClosesInTheGracePeriod(t *testing.T) {
	f := newTestFleet(t, func(c *Config) { c.Client.TTL = time.Hour })
	voter, survivor := f.loseTheVoter()
	f.unlist(voter)
	f.declareLost(survivor)
	kit.WaitFor(t, "the restore", func() bool { return strings.Contains(f.log.String(), "restored a backup") })
	require.NoError(t, survivor.Close(t.Context()))
}

// Three hosts that an operator has declared dead return with their cluster, which is both the older
// and the larger one.
//
//fault:dismissed-cluster-prevails
func TestDismissedClusterYields(t *testing.T) {
	kit.Large(t)
	bubble.Test(t, testDismissedClusterYields)
}

func testDismissedClusterYields(t *testing.T) {
	f := newTestFleet(t, nil)
	all := f.start(3)
	for round := range 2 {
		f.awaitShape(all, 3, round)
		var dead []Config
		for _, r := range all {
			r.kill()
			dead = append(dead, r.config)
		}
		founder := f.launch(f.list())
		f.awaitWaiting(founder, "run lockd fleet recover")
		_, err := founder.Admin().DeclareLost()
		require.NoError(t, err)
		f.store(founder)
		formed := founder.status().ClusterID

		all = append(f.open(dead...), founder)
		f.awaitShape(all, 3, round+1)
		require.Equal(t, formed, founder.status().ClusterID)
		f.requireStored(all[0])
	}
}
