//go:build nextlevel

package cluster

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

func (w *testCluster) restoreAt(c *testNode, file []byte) error {
	_, err := c.RestoreSnapshot(w.ctx(), bytes.NewReader(file), admin.Restore{ClientsStopped: true})
	return err
}

// A cluster is lost twice, and the latest build replaces it each time.
func TestUpgradeIsInheritedFromTheBackup(t *testing.T) {
	bubble.Test(t, testUpgradeIsInheritedFromTheBackup)
}

func testUpgradeIsInheritedFromTheBackup(t *testing.T) {
	for _, level := range []api.Level{levelBefore, api.LevelLatest} {
		w := newClusterAt(t, level)
		for range 2 {
			file := w.save(w.leader())
			w = newAwaitingCluster(t, 1)
			require.NoError(t, w.restoreAt(w.all()[0], file))
			require.Equal(t, level, w.leader().machine.Level())
		}
	}
}

func TestUpgradeByABackupNeedsEveryMember(t *testing.T) {
	bubble.Test(t, testUpgradeByABackupNeedsEveryMember)
}

func testUpgradeByABackupNeedsEveryMember(t *testing.T) {
	source, w := newClusterAt(t, api.LevelLatest), newOlderCluster(t, 3, nil)
	file, a, c := source.save(source.leader()), w.nodes["a"], w.nodes["c"]
	w.upgradeNodes(a, w.nodes["b"])
	require.NoError(t, a.awaitBackup(w.ctx()))
	require.ErrorContains(t, w.restoreAt(a, file), "c runs a build that only supports level 1")
	w.kill(c)
	require.ErrorContains(t, w.restoreAt(a, file), "c does not respond")
	require.Equal(t, api.LevelFirst, a.machine.Level())

	w.restart(c)
	w.until("the restore", func() bool { return w.restoreAt(a, file) == nil })
	require.Equal(t, api.LevelLatest, a.machine.Level())
}

func TestUpgradeByABackupNeedsEveryInitialMember(t *testing.T) {
	bubble.Test(t, testUpgradeByABackupNeedsEveryInitialMember)
}

func testUpgradeByABackupNeedsEveryInitialMember(t *testing.T) {
	source, w := newClusterAt(t, api.LevelLatest), newClusterAt(t, levelBefore)
	w.upgradeNodes(w.all()...)
	a := w.leader()
	record := a.identity.Record()
	absent := datadir.InitialMember{Ref: record.Ref, Address: a.address, Level: levelBefore}
	absent.ID = "absent"
	record.AwaitBackup, record.InitialMembers = true, []datadir.InitialMember{absent}
	require.NoError(t, a.identity.Save(record)) // not through the driver, which would add it
	require.ErrorContains(t, w.restoreAt(a, source.save(source.leader())), "absent runs a build")
}

func TestUpgradeOfAUsedClusterIgnoresBackups(t *testing.T) {
	bubble.Test(t, testUpgradeOfAUsedClusterIgnoresBackups)
}

func testUpgradeOfAUsedClusterIgnoresBackups(t *testing.T) {
	source, w := newClusterAt(t, api.LevelLatest), newClusterAt(t, levelBefore)
	w.upgradeNodes(w.all()...)
	w.grant("x")
	for range 2 {
		require.ErrorIs(t, w.restoreAt(w.leader(), source.save(source.leader())), backend.ErrRefused)
		require.Equal(t, levelBefore, w.leader().machine.Level())
	}
}
