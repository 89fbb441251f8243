package fleet

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// recover is lockd fleet recover, until a replica has a leader. It returns the lost cluster's ID.
func (f *testFleet) recover(r *testReplica, o admin.Recovery) (cluster string) {
	f.t.Helper()
	o.Lost = r.status().ClusterID
	f.awaitWaiting(r, "lockd fleet recover")
	kit.WaitFor(f.t, "the recovery", func() bool {
		_, err := r.Admin().Recover(o)
		require.NoError(f.t, err)
		return r.status().Leader != ""
	})
	return o.Lost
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
	f := newTestFleet(t, func(c *Config) {
		withLongLeases(c)
		c.Voters = 1
	})
	all := f.start(3)
	voter := f.awaitShape(all, 1, 2)[0]
	survivors := without(all, voter)
	f.hold(voter, "x")
	held := voter.status().AppliedIndex
	kit.WaitFor(t, "the survivors' logs to have the session", func() bool {
		return min(survivors[0].status().AppliedIndex, survivors[1].status().AppliedIndex) >= held
	})
	f.crash(voter)
	first := f.recover(survivors[0], admin.Recovery{})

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
	second := f.recover(without(survivors, founder)[0], admin.Recovery{})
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

// The only survivor is stopped before it has formed the next cluster.
//
//fault:survivor-deletes-its-log
func TestSurvivorKeepsItsDirectory(t *testing.T) { bubble.Test(t, testSurvivorKeepsItsDirectory) }

func testSurvivorKeepsItsDirectory(t *testing.T) {
	f := newTestFleet(t, func(c *Config) { c.Client.TTL = 3 * time.Second })
	voter, survivor := f.loseTheVoter()
	claim := admin.Recovery{Lost: survivor.status().ClusterID, Dead: voter.config.Listen}
	kit.WaitFor(t, "the end of the lost cluster", func() bool {
		_, _ = survivor.Admin().Recover(claim)
		return survivor.status().ClusterID == ""
	})
	require.ErrorContains(t, survivor.Close(t.Context()), "keeps its directory")
	f.unlist(voter)
	f.requireStored(f.launch(survivor.config))
}

// The plan knows a session that a restarted survivor has not applied, and the options decide the
// wait. The dead voter stays listed.
func TestRecoveryTakesARestoresOptions(t *testing.T) {
	bubble.Test(t, testRecoveryTakesARestoresOptions)
}

func testRecoveryTakesARestoresOptions(t *testing.T) {
	f := newTestFleet(t, withLongLeases)
	voter, survivor := f.loseTheVoter()
	survivor.kill()
	survivor = f.launch(survivor.config)
	plan, err := survivor.Admin().Recover(admin.Recovery{DryRun: true})
	require.NoError(t, err)
	require.WithinDuration(t, time.Now(), plan.LogEnds, time.Minute)
	plan.LogEnds = time.Time{}
	require.Equal(t, admin.RecoveryPlan{GraceMS: time.Hour.Milliseconds(), Values: 1, MinReplicas: 1}, plan)

	const minToken = api.FloorLimit / 2
	f.recover(survivor, admin.Recovery{Dead: voter.config.Listen, ClientsStopped: true, MinToken: minToken})
	require.Greater(t, f.token(survivor), minToken)
	f.requireStored(survivor)
}

// A new fleet waits for a dead host, whose cluster might have had longer leases and higher tokens.
func TestStartWithoutADeadHost(t *testing.T) { bubble.Test(t, testStartWithoutADeadHost) }

func testStartWithoutADeadHost(t *testing.T) {
	f := newTestFleet(t, nil)
	dead, founder, began := f.list(), f.launch(f.list()), time.Now()
	const minToken, longestTTL = api.FloorLimit / 2, time.Minute
	f.recover(founder, admin.Recovery{Dead: dead.Listen, MinToken: minToken, LongestTTLMS: longestTTL.Milliseconds()})
	require.Greater(t, f.token(founder), minToken)
	require.Greater(t, time.Since(began), longestTTL)
}

// The longest lease shrinks with every entry of a grace period, which must not hold up the end.
func TestLastReplicaClosesInTheGracePeriod(t *testing.T) {
	bubble.Test(t, testLastReplicaClosesInTheGracePeriod)
}

func testLastReplicaClosesInTheGracePeriod(t *testing.T) {
	f := newTestFleet(t, withLongLeases)
	voter, survivor := f.loseTheVoter()
	f.unlist(voter)
	f.recover(survivor, admin.Recovery{})
	kit.WaitFor(t, "the restore", func() bool { return strings.Contains(f.log.String(), "restored a backup") })
	require.NoError(t, survivor.Close(t.Context()))
}

// The voters that an operator has declared dead return with their cluster, which is both the older
// and the larger one.
func TestDeadVotersReturn(t *testing.T) { bubble.Test(t, testDeadVotersReturn) }

func testDeadVotersReturn(t *testing.T) {
	f := newTestFleet(t, nil)
	all := f.start(3)
	f.awaitShape(all, 3, 0)
	survivor, a, b := all[0], all[1], all[2]
	a.kill()
	b.kill()
	f.recover(survivor, admin.Recovery{Dead: a.config.Listen + "," + b.config.Listen})
	f.store(survivor)
	formed := survivor.status().ClusterID

	all = append(f.open(a.config, b.config), survivor)
	f.awaitShape(all, 3, 0)
	require.Equal(t, formed, survivor.status().ClusterID)
	f.requireStored(all[0])
}

// A holder outside the fleet still has its lease when all replicas have crashed and been replaced.
func TestNewClusterOutwaitsAHolder(t *testing.T) { bubble.Test(t, testNewClusterOutwaitsAHolder) }

func testNewClusterOutwaitsAHolder(t *testing.T) {
	f := newTestFleet(t, nil)
	old := f.start(1)[0]
	held := f.hold(old, "x")
	require.NoError(t, old.node.Abort()) // its client stands for that holder
	f.unlist(old)

	next := f.launch(f.list())
	kit.WaitFor(t, "readiness", func() bool { return next.Ready() == nil })
	require.ErrorContains(t, next.Health(), "leases can be valid", "readiness has waited too")
	f.hold(next, "x")
	require.False(t, held.Valid(), "two holders")
}

// An operator recovers on a standby that is only cut off. The cluster continues when they meet,
// without a wait for the leases that the successor has copied from it.
//
//fault:undone-recovery-leaves-its-wait
//fault:unused-successor-ends-sessions
func TestMistakenRecoveryIsUndone(t *testing.T) { bubble.Test(t, testMistakenRecoveryIsUndone) }

func testMistakenRecoveryIsUndone(t *testing.T) {
	f := newTestFleet(t, withLongLeases)
	voter := f.start(1)[0]
	held, cluster := f.hold(voter, "x"), voter.status().ClusterID
	near := f.host
	f.host = f.network.Host("10.0.0.2")
	standby := f.start(1)[0]
	f.awaitShape([]*testReplica{voter, standby}, 1, 1)
	f.network.Cut(near, f.host)
	f.network.Cut(f.host, near)
	f.recover(standby, admin.Recovery{Dead: voter.config.Listen})
	f.network.Heal()
	f.awaitShape([]*testReplica{voter, standby}, 1, 1)
	require.Equal(t, cluster, standby.status().ClusterID)
	f.token(voter)
	require.True(t, held.Valid())
}
