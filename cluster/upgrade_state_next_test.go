//go:build nextlevel

package cluster

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

const levelBefore = api.LevelLatest - 1

func newClusterAt(t *testing.T, level api.Level) *testCluster {
	return newTestClusterWith(t, 1, nil, func(w *testCluster) { w.knows = level })
}

func TestUpgradeIsNotUndoneByARestore(t *testing.T) {
	bubble.Test(t, testUpgradeIsNotUndoneByARestore)
}

func testUpgradeIsNotUndoneByARestore(t *testing.T) {
	old, w := newClusterAt(t, levelBefore), newClusterAt(t, api.LevelLatest)
	file := old.save(old.leader())
	_, err := w.leader().RestoreSnapshot(t.Context(), bytes.NewReader(file), admin.Restore{ClientsStopped: true})
	require.NoError(t, err)
	assert.Equal(t, api.LevelLatest, w.leader().machine.Level())
}

func TestUpgradeMustPrecedeARestore(t *testing.T) { bubble.Test(t, testUpgradeMustPrecedeARestore) }

func testUpgradeMustPrecedeARestore(t *testing.T) {
	source, w := newClusterAt(t, api.LevelLatest), newClusterAt(t, levelBefore)
	file := source.save(source.leader())
	w.upgradeNodes(w.all()...)
	leader := w.leader() // now, because it is not ready while it awaits a backup
	restore := func() error {
		_, err := leader.RestoreSnapshot(t.Context(), bytes.NewReader(file), admin.Restore{ClientsStopped: true})
		return err
	}
	err := restore()
	require.ErrorIs(t, err, backend.ErrRefused)
	assert.ErrorContains(t, err, "lockd upgrade finalize")
	assert.Equal(t, levelBefore, leader.machine.Level())
	assert.True(t, leader.machine.View().Unrestored(), "the lost cluster's leases might still be valid")

	_, err = w.finalize(leader, false)
	require.NoError(t, err)
	require.NoError(t, restore())
}

// A restore can reach the bootstrap node before that has committed the cluster's initial level.
func TestUpgradeIsNeedlessDuringTheBootstrap(t *testing.T) {
	bubble.Test(t, testUpgradeIsNeedlessDuringTheBootstrap)
}

func testUpgradeIsNeedlessDuringTheBootstrap(t *testing.T) {
	source, w := newClusterAt(t, api.LevelLatest), newClusterAt(t, levelBefore)
	file := source.save(source.leader())
	w.upgradeNodes(w.all()...)
	leader := w.leader()
	record := leader.identity.Record()
	record.InitialMembers = []datadir.InitialMember{{Ref: record.Ref, Address: leader.address, Level: api.LevelLatest}}
	require.NoError(t, leader.identity.Save(record)) // not through the driver, which would commit the level

	_, err := leader.RestoreSnapshot(t.Context(), bytes.NewReader(file), admin.Restore{ClientsStopped: true})
	require.NoError(t, err)
	assert.Equal(t, api.LevelLatest, leader.machine.Level())
}

func TestUpgradeIsNeedlessWithoutABackup(t *testing.T) {
	bubble.Test(t, testUpgradeIsNeedlessWithoutABackup)
}

func testUpgradeIsNeedlessWithoutABackup(t *testing.T) {
	w := newClusterAt(t, levelBefore)
	_, err := w.leader().RestoreSnapshot(t.Context(), nil, admin.Restore{NoBackup: true, ClientsStopped: true})
	require.NoError(t, err)
	assert.Equal(t, levelBefore, w.leader().machine.Level())
}

// A survivor is the only standby of a fleet, which restarts on its directory with any build.
type survivor struct {
	*Node
	t      *testing.T
	config Config
	log    kit.LogBuffer
}

// newSurvivor loses the only voter of a cluster that has stored a value at a level.
func newSurvivor(t *testing.T, level api.Level) *survivor {
	h := newTestHost()
	voter := h.startReplica(t, "voter", testHooks{knows: level})
	require.NoError(t, voter.WaitHealthy(t.Context()))
	storeValue(t, voter.internal(), "checkpoint")
	stored := voter.machine.AppliedIndex()
	listed := []string{h.Address(), voter.address}
	s := &survivor{t: t}
	s.config = Config{
		ID: "survivor", DataDir: t.TempDir(), Listen: listed[0], ClusterKey: make([]byte, 32), Voters: 1,
		BootstrapExpect: 1, Join: listed, Wiring: h.wiring(), Logger: slog.New(slog.NewTextHandler(&s.log, nil)),
	}
	s.restart(level)
	kit.WaitFor(t, "the value", func() bool { return s.machine.AppliedIndex() >= stored })
	require.NoError(t, voter.Abort())
	s.config.Join = nil
	s.config.Discover = func(context.Context) ([]string, error) { return listed[:1], nil }
	return s
}

func (s *survivor) restart(knows api.Level) {
	if s.Node != nil {
		_ = s.Abort() // it might have retired
	}
	n, err := openNode(s.config, testHooks{knows: knows})
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = n.Abort() })
	s.Node = n
}

// declareLost restarts the node first, so that it has applied nothing, and has had no roster.
func (s *survivor) declareLost(knows api.Level) {
	s.restart(knows)
	retireAsLost(s.t, s.Node)
	<-s.Done()
}

func (s *survivor) requireRestored(level api.Level) {
	kit.WaitFor(s.t, "the restore", func() bool { return strings.Contains(s.log.String(), "restored a backup") })
	assert.Equal(s.t, level, s.machine.Level())
	assert.True(s.t, s.machine.View().Stores(), "the value is lost")
}

func TestUpgradeIsNotFinalizedByARecovery(t *testing.T) {
	bubble.Test(t, testUpgradeIsNotFinalizedByARecovery)
}

func testUpgradeIsNotFinalizedByARecovery(t *testing.T) {
	s := newSurvivor(t, levelBefore)
	s.declareLost(api.LevelLatest)
	s.restart(api.LevelLatest)
	s.requireRestored(levelBefore)
}

func TestUpgradeIsNotUndoneByARecovery(t *testing.T) {
	bubble.Test(t, testUpgradeIsNotUndoneByARecovery)
}

func testUpgradeIsNotUndoneByARecovery(t *testing.T) {
	s := newSurvivor(t, api.LevelLatest)
	s.declareLost(levelBefore)
	s.restart(levelBefore)
	kit.WaitFor(t, "the refusal", func() bool { return strings.Contains(s.log.String(), "too old to recover") })
	require.False(t, s.identity.ClusterID().Known(), "the old build has formed a cluster")
	s.restart(api.LevelLatest)
	s.requireRestored(api.LevelLatest)
}

// The founder is rolled back after it has recorded the successor, and before its first entry.
func TestUpgradeOutlastsAnOldFounder(t *testing.T) {
	bubble.Test(t, testUpgradeOutlastsAnOldFounder)
}

func testUpgradeOutlastsAnOldFounder(t *testing.T) {
	s := newSurvivor(t, api.LevelLatest)
	s.declareLost(api.LevelLatest)
	s.restart(levelBefore)
	require.NoError(t, pilotedNode{s.Node}.Amend(func(r *datadir.Record) {
		r.Cluster, r.AwaitBackup = r.Previous.Cluster.After(r.Previous.Cluster), true
		r.InitialMembers = []datadir.InitialMember{{Ref: r.Ref, Address: s.address, Level: levelBefore}}
	}))
	kit.WaitFor(t, "the refusal", func() bool { return strings.Contains(s.log.String(), "cannot restore") })
	s.restart(api.LevelLatest)
	s.requireRestored(api.LevelLatest)
}

func TestUpgradeIsAnnouncedOnceComplete(t *testing.T) {
	bubble.Test(t, testUpgradeIsAnnouncedOnceComplete)
}

func testUpgradeIsAnnouncedOnceComplete(t *testing.T) {
	const advice = "run lockd upgrade finalize"
	var log kit.LogBuffer
	w := newTestClusterWith(t, 2, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) },
		func(w *testCluster) { w.knows = levelBefore })
	w.upgradeNodes(w.nodes["a"])
	require.NotContains(t, log.String(), advice, "next to an old node")
	w.upgradeNodes(w.nodes["b"])
	w.until("the advice", func() bool { return strings.Contains(log.String(), advice) })
	assert.Equal(t, levelBefore, w.leader().machine.Level())
}
