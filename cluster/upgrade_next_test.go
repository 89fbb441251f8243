//go:build nextlevel

package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// acquireAtLatest returns a command that requires LevelLatest: see fsm/api/level_next.go.
func (p *testSession) acquireAtLatest() api.Command {
	c := p.acquire("next-level", 0)
	c.Specs[0].Mode = api.Shared
	return c
}

var levelReleased = fmt.Sprint("level ", api.LevelReleased)

// newOlderCluster starts a cluster whose nodes announce the previous release's level.
func newOlderCluster(t *testing.T, n int, tune func(*Config)) *testCluster {
	return newTestClusterWith(t, n, tune, func(w *testCluster) { w.knows = api.LevelReleased })
}

// upgradeNodes restarts nodes with this build.
func (w *testCluster) upgradeNodes(all ...*testNode) {
	w.t.Helper()
	w.knows = api.LevelLatest
	for _, c := range all {
		w.kill(c)
		w.restart(c)
		w.ready(c)
	}
}

// finalize asks a node to finalize the upgrade. It retries if a running node did not respond in
// time.
func (w *testCluster) finalize(at *testNode, dryRun bool) (u admin.Upgrade, err error) {
	w.t.Helper()
	w.until("all that run to answer", func() bool {
		u, err = at.Finalize(w.ctx(), dryRun)
		return !slices.ContainsFunc(u.Nodes, func(n admin.NodeLevel) bool {
			return n.Latest == 0 && w.nodes[n.ID].Node != nil
		})
	})
	return u, err
}

// A new cluster starts at the latest level and has nothing to finalize.
func TestUpgradeOfNewClusterIsNeedless(t *testing.T) {
	bubble.Test(t, testUpgradeOfNewClusterIsNeedless)
}

func testUpgradeOfNewClusterIsNeedless(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	a := w.leader()
	w.want(a, w.open(a, time.Minute).acquireAtLatest(), api.StatusOK)
	if u, err := w.finalize(a, false); err != nil || u.Level != api.LevelLatest {
		t.Errorf("got %+v, %v; want the latest level", u, err)
	}
}

// The initial members that are yet to be added might run the old build.
func TestUpgradeWaitsForTheBootstrap(t *testing.T) {
	bubble.Test(t, testUpgradeWaitsForTheBootstrap)
}

func testUpgradeWaitsForTheBootstrap(t *testing.T) {
	w := newOlderCluster(t, 1, nil)
	w.upgradeNodes(w.all()...)
	a := w.leader()
	require.NoError(t, a.driver.Amend(func(r *datadir.Record) {
		absent := datadir.InitialMember{Ref: r.Ref, Address: w.host.Address(), Level: api.LevelReleased}
		absent.ID = "absent"
		founder := datadir.InitialMember{Ref: r.Ref, Address: a.address, Level: api.LevelReleased, Added: true}
		r.InitialMembers = []datadir.InitialMember{founder, absent}
	}))
	_, err := a.Finalize(t.Context(), false)
	require.ErrorContains(t, err, "still being bootstrapped")
	assert.Equal(t, api.LevelReleased, a.machine.Level())
}

// The level is raised only when every member, voter or not, is running and supports it. Until then,
// commands that need it are rejected with advice. Afterwards a node with the older build is
// rejected and stops.
func TestUpgradeIsFinalized(t *testing.T) { bubble.Test(t, testUpgradeIsFinalized) }

func testUpgradeIsFinalized(t *testing.T) {
	w := newOlderCluster(t, 3, nil)
	a, b, c := w.nodes["a"], w.nodes["b"], w.nodes["c"]
	refused := func(at *testNode, why string) {
		t.Helper()
		if u, err := w.finalize(at, false); !errors.Is(err, backend.ErrRefused) || !strings.Contains(err.Error(), why) ||
			u.Level != api.LevelReleased {
			t.Errorf("%+v, %v, want %q", u, err, why)
		}
		r := w.do(at, w.open(at, time.Minute).acquireAtLatest())
		if err := backend.ErrorOf(r); r.Status != api.StatusLevel ||
			!strings.Contains(err.Error(), "lockd upgrade finalize") {
			t.Errorf("got %+v, %v; want StatusLevel, with advice to finalize", r, err)
		}
	}
	w.upgradeNodes(a, b)
	refused(a, "c runs a build that only supports "+levelReleased)
	refused(c, "c runs a build that only supports "+levelReleased)
	w.kill(c)
	refused(b, "c does not respond")
	w.restart(c)
	w.ready(c)
	if u, err := w.finalize(b, true); err != nil || u.Level != api.LevelReleased || len(u.Missing()) != 0 {
		t.Errorf("dry run: %+v, %v", u, err)
	}
	if u, err := w.finalize(b, false); err != nil || u.Level != api.LevelLatest {
		t.Fatalf("got %+v, %v; want the latest level", u, err)
	}
	for _, at := range w.all() {
		w.want(at, w.open(at, time.Minute).acquireAtLatest(), api.StatusOK)
	}
	w.kill(c)
	w.knows = api.LevelReleased
	w.restart(c)
	w.wantStoppedBecause(c, fmt.Sprintf("feature level %d, and this build of lockd only supports %s: install",
		api.LevelLatest, levelReleased))
}

// AutoFinalize needs no operator.
func TestUpgradeIsFinalizedAutomatically(t *testing.T) {
	bubble.Test(t, testUpgradeIsFinalizedAutomatically)
}

func testUpgradeIsFinalizedAutomatically(t *testing.T) {
	w := newOlderCluster(t, 2, func(c *Config) { c.AutoFinalize = true })
	w.upgradeNodes(w.all()...)
	w.until("the level to be raised", func() bool { return w.nodes["a"].machine.Level() == api.LevelLatest })
}

// A follower that has not yet applied the new level does not reject a command that needs it,
// because its client would treat that as final.
func TestUpgradeAndLaggingFollower(t *testing.T) { bubble.Test(t, testUpgradeAndLaggingFollower) }

func testUpgradeAndLaggingFollower(t *testing.T) {
	w := newOlderCluster(t, 3, nil)
	w.upgradeNodes(w.all()...)
	leader, behind := w.leaderAndFollower()
	one, two := w.open(leader, time.Minute), w.open(leader, time.Minute)
	behind.stateMachine.mu.Lock()
	_, err := w.finalize(leader, false)
	submitted := w.submit(behind, one.acquireAtLatest())
	done := make(chan api.Result, 1)
	go func() {
		r, _ := behind.Do(t.Context(), two.acquireAtLatest())
		done <- r
	}()
	level := behind.machine.Level()
	behind.stateMachine.mu.Unlock()
	if err != nil || level != api.LevelReleased {
		t.Fatalf("%v; the follower is at level %d", err, level)
	}
	if got := submitted.response(); got.err != nil || got.result.Status != api.StatusOK {
		t.Errorf("Submit: %+v", got)
	}
	if r := <-done; r.Status != api.StatusOK {
		t.Errorf("Do: %+v", r)
	}
}

// A node that has not caught up with a leader cannot know that the cluster lacks a feature.
func TestUpgradeIsLearnedBeforeARejection(t *testing.T) {
	bubble.Test(t, testUpgradeIsLearnedBeforeARejection)
}

func testUpgradeIsLearnedBeforeARejection(t *testing.T) {
	n := openEmpty(t, Config{})
	require.NoError(t, n.Abort())
	c := (&testSession{id: 1}).acquireAtLatest()
	_, err := n.internal().Do(t.Context(), c)
	assert.ErrorIs(t, err, backend.ErrUnavailable, "Do")
	submitted := make(chan error, 1)
	n.internal().Submit(c, func(key api.Key, _ api.Result, err error) {
		assert.Equal(t, c.Key(), key)
		submitted <- err
	})
	assert.ErrorIs(t, <-submitted, backend.ErrUnavailable, "Submit")
	_, err = n.internal().Finalize(t.Context(), true)
	assert.ErrorIs(t, err, backend.ErrClosed, "Finalize")
}

// A replica that could never vote is not ready, so that a rolling deployment stops. Both sides say
// why, and it knows of the cluster, which keeps it from forming another.
func TestUpgradeLeavesOldReplicaUnready(t *testing.T) {
	bubble.Test(t, testUpgradeLeavesOldReplicaUnready)
}

func testUpgradeLeavesOldReplicaUnready(t *testing.T) {
	h := newTestHost()
	why := "supports feature " + levelReleased
	current := h.startReplica(t, "current", testHooks{})
	require.NoError(t, current.WaitHealthy(t.Context()))
	old := h.startReplica(t, "old", testHooks{knows: api.LevelReleased}, current)
	kit.WaitFor(t, "the explanations", func() bool {
		err := old.internal().Ready()
		require.Error(t, err, "the replica is ready")
		return strings.Contains(err.Error(), why) &&
			strings.Contains(current.log.String(), why) && strings.Contains(old.log.String(), why)
	})
	require.Equal(t, current.identity.ClusterID(), old.discovery.(fleetDiscovery).pilot.Status().Cluster)
	require.NoError(t, current.Close(t.Context()))
	require.NotContains(t, current.log.String(), "old joins", "the leader tried to add it")
}

// A testReplica is a node with an autopilot, which poses as some build.
type testReplica struct {
	*Node
	log kit.LogBuffer
}

// startReplica starts a replica whose discovery lists itself and the others.
func (h testHost) startReplica(t *testing.T, id string, build testHooks, others ...*testReplica) *testReplica {
	t.Helper()
	listed := []string{h.Address()}
	for _, other := range others {
		listed = append(listed, other.address)
	}
	r := new(testReplica)
	var err error
	r.Node, err = openNode(Config{
		ID: id, DataDir: t.TempDir(), Listen: listed[0], ClusterKey: make([]byte, 32), Voters: 1, StandbysMax: 1,
		LeaveOnClose: true, Ephemeral: true, BootstrapExpect: 1,
		Discover: func(context.Context) ([]string, error) { return listed, nil },
		Wiring:   h.wiring(), Logger: slog.New(slog.NewTextHandler(&r.log, nil)),
	}, build)
	require.NoError(t, err)
	t.Cleanup(func() { _ = r.Abort() })
	return r
}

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
	require.ErrorContains(t, w.restoreAt(a, file), "c runs a build that only supports "+levelReleased)
	w.kill(c)
	require.ErrorContains(t, w.restoreAt(a, file), "c does not respond")
	require.Equal(t, api.LevelReleased, a.machine.Level())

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
