package fleet

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/internal/ownclient"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// Replicas that start together form one cluster, and exclude each other whatever their roles.
func TestColdStart(t *testing.T) { bubble.Test(t, testColdStart) }

func testColdStart(t *testing.T) {
	f := newTestFleet(t, nil)
	all := f.start(6)
	f.awaitShape(all, 3, 2)
	for i, r := range all {
		grant := f.hold(r, "x")
		f.requireTaken(all[(i+1)%len(all)], "x")
		require.NoError(t, grant.Release(t.Context()))
	}
}

// Every replica but one is replaced. That one keeps its lock through every role, until it is alone.
func TestRollingDeployment(t *testing.T) { bubble.Test(t, testRollingDeployment) }

func testRollingDeployment(t *testing.T) {
	f := newTestFleet(t, nil)
	all := f.start(3)
	stays := f.start(1)[0]
	held, id, last := f.hold(stays, "x"), stays.status().ClusterID, f.token(stays)
	for i, old := range all {
		all[i] = f.start(1)[0]
		f.leave(old)
		f.requireTaken(all[i], "x")
		token := f.token(all[i])
		require.Greater(t, token, last, "the token did not rise")
		last = token
	}
	f.leave(all...)
	f.awaitShape([]*testReplica{stays}, 1, 0)
	require.Equal(t, id, stays.status().ClusterID, "the cluster was replaced")
	require.NoError(t, held.Store(t.Context(), "still held"))
}

// A leader that tried to add a replica that has exited would take no other step for seconds.
func TestLeaderKnowsThatSpareHasLeft(t *testing.T) {
	kit.Large(t)
	bubble.Test(t, testLeaderKnowsThatSpareHasLeft)
}

func testLeaderKnowsThatSpareHasLeft(t *testing.T) {
	f := newTestFleet(t, nil)
	members := f.start(5)
	voters := f.awaitShape(members, 3, 2)
	standby := slices.IndexFunc(members, func(r *testReplica) bool { return !slices.Contains(voters, r) })
	first, second := f.start(1)[0], f.start(1)[0] // the leader prefers the one that has run longer
	f.leave(first)
	f.leave(members[standby])
	members[standby] = second
	f.awaitShape(members, 3, 2)
	require.NotContains(t, f.log.String(), first.config.ID+" joins", "the leader tried to add it")
}

// All voters leave together, right after their only successor has started.
func TestVotersLeaveTogether(t *testing.T) { bubble.Test(t, testVotersLeaveTogether) }

func testVotersLeaveTogether(t *testing.T) {
	f := newTestFleet(t, nil)
	old := f.start(3)
	f.awaitShape(old, 3, 0)
	next := f.start(1)[0]
	held := f.hold(next, "x")
	f.leave(old...)
	require.NoError(t, held.Store(t.Context(), "still held"))
}

func TestScaleToZeroAndBack(t *testing.T) { bubble.Test(t, testScaleToZeroAndBack) }

func testScaleToZeroAndBack(t *testing.T) {
	f := newTestFleet(t, nil)
	old := f.start(3)
	before := f.token(old[0])
	f.leave(old...)
	f.mu.Lock()
	f.listed = []string{old[0].config.Listen}
	f.mu.Unlock()
	again := f.open(old[0].config)[0] // on a directory that has left
	require.Greater(t, f.token(again), before, "the token did not rise")
}

// A dead voter is replaced, even by a replica at its address.
func TestCrashedVotersAreReplaced(t *testing.T) { bubble.Test(t, testCrashedVotersAreReplaced) }

func testCrashedVotersAreReplaced(t *testing.T) {
	f := newTestFleet(t, nil)
	all := f.start(3)
	for range 2 {
		dead := f.awaitShape(all, 3, 0)[0]
		dead.kill()
		c := dead.config
		c.ID, c.DataDir = c.ID+"x", t.TempDir()
		all = append(without(all, dead), f.open(c)...)
	}
	f.awaitShape(all, 3, 0)
	f.token(all[0])
}

// A replica that keeps its disk resumes its role, or starts over if it has been replaced.
func TestRestartOnItsDirectory(t *testing.T) {
	kit.Large(t)
	bubble.Test(t, testRestartOnItsDirectory)
}

func testRestartOnItsDirectory(t *testing.T) {
	f := newTestFleet(t, withoutLeaveOnClose)
	first := f.start(1)[0]
	require.NoError(t, f.hold(first, "x").Store(t.Context(), "kept"))
	require.NoError(t, first.Close(t.Context()))
	first = f.open(first.config)[0]
	stored, err := first.Client().Load(t.Context(), "x")
	require.NoError(t, err)
	require.Equal(t, "kept", stored.Value, "the value was lost")

	all := append(f.start(3), first)
	dead := f.awaitShape(all, 3, 1)[0]
	dead.kill()
	all = without(all, dead)
	f.awaitShape(all, 3, 0)
	all = append(all, f.open(dead.config)...)
	f.awaitShape(all, 3, 1)
	f.token(all[3])
}

func TestVotersSpreadOverZones(t *testing.T) {
	kit.Large(t)
	bubble.Test(t, testVotersSpreadOverZones)
}

func testVotersSpreadOverZones(t *testing.T) {
	zone := "a"
	f := newTestFleet(t, func(c *Config) { c.Zone = zone })
	all := f.start(5)
	f.awaitShape(all, 3, 2)
	for _, zone = range []string{"b", "c"} {
		all = append(all, f.start(1)...)
	}
	kit.WaitFor(t, "one voter in each zone", func() bool {
		zones := map[string]bool{}
		for _, r := range f.awaitShape(all, 3, 2) {
			zones[r.config.Zone] = true
		}
		return len(zones) == 3
	})
}

// Old replicas that have left discovery still keep a newcomer from forming a second cluster.
//
//fault:newcomer-not-greeted
func TestUnlistedClusterReachesNewcomer(t *testing.T) {
	bubble.Test(t, testUnlistedClusterReachesNewcomer)
}

func testUnlistedClusterReachesNewcomer(t *testing.T) {
	f := newTestFleet(t, nil)
	old := f.start(1)[0]
	f.hold(old, "x")
	f.unlist(old)
	f.requireTaken(f.start(1)[0], "x")
}

// Of two equal clusters that meet, the younger one ends. The other grants nothing until its lease
// has expired, and then only higher tokens.
//
//fault:loser-leases-ignored
func TestTwoClustersMeet(t *testing.T) { bubble.Test(t, testTwoClustersMeet) }

func testTwoClustersMeet(t *testing.T) {
	f := newTestFleet(t, func(c *Config) { c.Client.TTL = 5 * time.Second })
	other := &testFleet{t: t, host: f.host, config: f.config, started: 10}
	older, younger := f.start(1)[0], other.start(1)[0]
	if older.status().ClusterID > younger.status().ClusterID { // formed within the same second
		older, younger = younger, older
	}
	id, held := older.status().ClusterID, f.hold(younger, "x")
	lease := held.ValidUntil() // a holder that is not notified relies on it
	session := younger.Client().Session()
	f.mu.Lock()
	f.listed = []string{older.config.Listen, younger.config.Listen}
	f.mu.Unlock()
	kit.WaitFor(t, "the younger cluster to end", func() bool { return younger.status().ClusterID == id })
	next := f.hold(older, "x")
	require.False(t, held.Valid(), "two holders")
	require.Greater(t, time.Now(), lease, "two holders")
	require.Greater(t, next.Token, held.Token, "the token did not rise")
	require.Greater(t, older.Client().Session(), session, "the session ID did not rise")
	f.requireTaken(younger, "x")
	require.Contains(t, f.log.String(), "this fleet has two clusters", "no alarm was logged")
	kept, _ := filepath.Glob(filepath.Join(younger.config.DataDir, "retired", "*", "*"))
	require.Greater(t, len(kept), 1, "the younger cluster's log was deleted")
}

// After quorum loss nothing is granted, until an operator replaces the cluster.
func TestQuorumLoss(t *testing.T) { bubble.Test(t, testQuorumLoss) }

func testQuorumLoss(t *testing.T) {
	f := newTestFleet(t, func(c *Config) { c.Client.TTL = 3 * time.Second })
	all := f.start(3)
	f.awaitShape(all, 3, 0)
	survivor := all[0]
	held := f.hold(survivor, "x")
	require.NoError(t, held.Store(t.Context(), "kept"))
	err := holdWithoutSession(f.context(), survivor)
	require.NoError(t, err)
	kit.WaitFor(t, "the survivor's log to have the value", func() bool {
		return survivor.status().AppliedIndex >= max(all[1].status().AppliedIndex, all[2].status().AppliedIndex)
	})
	f.crash(all[1:]...)
	f.recover(survivor, admin.Recovery{})
	next := f.hold(survivor, "x")
	require.False(t, held.Valid(), "two holders, or the token did not rise")
	require.Greater(t, next.Token, held.Token, "two holders, or the token did not rise")
	stored, err := survivor.Client().Load(t.Context(), "x")
	require.NoError(t, err)
	require.Equal(t, "kept", stored.Value, "the value was lost")
	f.requireTaken(survivor, "deploy")
	f.requireTaken(survivor, "state")
}

// holdWithoutSession holds "deploy" for two hours, and "state" without an expiry.
func holdWithoutSession(ctx context.Context, r *testReplica) error {
	a, err := agent.New(r.node.Server().Node().Serving(), agent.Options{TTL: 3 * time.Second})
	if err != nil {
		return err
	}
	defer a.Close(ctx)
	result, err := a.Write(ctx, "", []api.Write{
		{Name: "deploy", Kind: api.WritePut, Value: "v", TTL: 2 * api.Hour}, {Name: "state", Kind: api.WritePut, Value: "v"},
	}, 0)
	return cmp.Or(err, backend.ErrorOf(result))
}

// A leader that needs time to wind down keeps its leadership meanwhile.
//
//fault:leave-ends-renewals
func TestCloseWaitsForTheLeaderFunction(t *testing.T) {
	bubble.Test(t, testCloseWaitsForTheLeaderFunction)
}

func testCloseWaitsForTheLeaderFunction(t *testing.T) {
	f := newTestFleet(t, nil)
	all := f.start(2)
	elected, canceled, finish := make(chan struct{}), make(chan struct{}), make(chan struct{})
	ran := make(chan error, 1)
	old := election.New(all[0].Client(), "x", "old")
	go func() {
		ran <- old.Run(f.context(), func(ctx context.Context, _ lockapi.Token) error {
			close(elected)
			<-ctx.Done()
			close(canceled)
			<-finish
			return nil
		})
	}()
	<-elected
	left := make(chan error, 1)
	go func() { left <- all[0].Close(context.Background()) }()
	<-canceled
	f.requireTaken(all[1], "x")

	require.ErrorIs(t, <-left, lockapi.ErrStillRunning)
	f.requireTaken(all[1], "x") // the function has outlasted Close
	close(finish)
	require.NoError(t, <-ran)
	_, err := all[1].Client().Mutex("x").TryAcquire(f.context())
	require.NoError(t, err, "the replica that has left did not release its lock")
}

func TestCloseHonorsALongerDeadline(t *testing.T) { bubble.Test(t, testCloseHonorsALongerDeadline) }

func testCloseHonorsALongerDeadline(t *testing.T) {
	f := newTestFleet(t, nil)
	replica, began := f.start(1)[0], make(chan struct{})
	go func() {
		_ = replica.Client().Mutex("x").Do(f.context(), func(ctx context.Context, _ lockapi.Token) error {
			close(began)
			<-ctx.Done()
			time.Sleep(ownclient.CloseTimeout + time.Second)
			return nil
		})
	}()
	<-began
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	require.NoError(t, replica.Close(ctx))
}

// An Open that fails must not end the cluster whose only copy is in its directory.
func TestFailedOpenKeepsTheDirectory(t *testing.T) {
	bubble.Test(t, testFailedOpenKeepsTheDirectory)
}

func testFailedOpenKeepsTheDirectory(t *testing.T) {
	f := newTestFleet(t, withoutLeaveOnClose)
	first := f.start(1)[0]
	require.NoError(t, f.hold(first, "x").Store(t.Context(), "kept"))
	require.NoError(t, first.Close(t.Context()))
	invalid := first.config
	invalid.Client.TTL, invalid.LeaveOnClose = -1, true
	_, err := Open(t.Context(), invalid)
	require.ErrorIs(t, err, lockapi.ErrInvalid)
	stored, err := f.launch(first.config).Client().Load(f.context(), "x")
	require.NoError(t, err)
	require.Equal(t, "kept", stored.Value, "the value was lost")
}

// Open returns without a cluster. Calls, Health and the log say what the fleet is waiting for.
func TestWaitIsExplained(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*testFleet, *Config){
		"does not list this replica": func(f *testFleet, _ *Config) { f.listed = nil },
		"found 1 of the 3":           func(_ *testFleet, c *Config) { c.MinReplicas = 3 },
		"has no lockd":               func(f *testFleet, _ *Config) { f.list() },
		"key or name": func(f *testFleet, c *Config) {
			other := &testFleet{t: f.t, host: f.host, config: func(c *Config) { c.Name = "staging" }}
			f.listed = append(f.listed, other.launch(other.list()).config.Listen)
		},
	} {
		bubble.Run(t, want, func(t *testing.T) {
			f := newTestFleet(t, nil)
			c := f.list()
			change(f, &c)
			r := f.launch(c)
			kit.WaitFor(t, "the reason in an error, in Health and in the log", func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), heartbeat)
				defer cancel()
				_, err := r.Client().Mutex("x").Acquire(ctx)
				require.ErrorIs(t, err, context.DeadlineExceeded)
				return strings.Contains(err.Error(), want) && strings.Contains(r.Health().Error(), want) &&
					strings.Contains(f.log.String(), want)
			})
		})
	}
}

// A replica stays ready without a quorum, and while its node starts over.
func TestReadinessOutlastsTheCluster(t *testing.T) {
	bubble.Test(t, testReadinessOutlastsTheCluster)
}

func testReadinessOutlastsTheCluster(t *testing.T) {
	f := newTestFleet(t, nil)
	all := f.start(2)
	voter := f.awaitShape(all, 1, 1)[0]
	survivor := without(all, voter)[0]
	kit.WaitFor(t, "readiness", func() bool { return survivor.Ready() == nil })
	first := survivor.node.Server()
	f.crash(voter)
	kit.WaitFor(t, "a new node", func() bool {
		require.NoError(t, survivor.Ready())
		_, _ = survivor.Admin().Recover(admin.Recovery{Lost: survivor.status().ClusterID})
		return survivor.node.Server() != first
	})
	require.NoError(t, survivor.Ready())
}

// The only voter hands its vote to a standby even if it means to come back.
func TestCloseHandsOverTheVote(t *testing.T) { bubble.Test(t, testCloseHandsOverTheVote) }

func testCloseHandsOverTheVote(t *testing.T) {
	f := newTestFleet(t, withoutLeaveOnClose)
	all := f.start(2)
	voter := f.awaitShape(all, 1, 1)[0]
	standby := without(all, voter)[0]
	kit.WaitFor(t, "readiness", func() bool { return standby.Ready() == nil })
	require.NoError(t, voter.Close(t.Context()))
	f.token(standby)
}

func TestInvalidConfig(t *testing.T) {
	key := []byte(testKey)
	for field, c := range map[string]Config{
		"Join":        {Key: key},
		"Key":         {Join: []string{"127.0.0.1:1"}},
		"MinReplicas": {Alone: true, MinReplicas: 2},
		"Voters":      {Alone: true, Voters: 2},
	} {
		_, err := Open(t.Context(), c)
		bad, _ := errors.AsType[*cluster.ConfigError](err)
		if bad == nil || bad.Fields[0].Field != field || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: got %v; want an error about that field", field, err)
		}
	}
}

// A replica that is alone leaves nothing behind.
func TestAlone(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	r, err := Open(t.Context(), Config{Alone: true})
	require.NoError(t, err)
	kit.WaitFor(t, "readiness", func() bool { return r.Ready() == nil })
	ended, cancel := context.WithCancel(t.Context()) // as after SIGTERM
	cancel()
	require.NoError(t, r.Close(ended))
	<-r.Done()
	left, err := os.ReadDir(temporary)
	require.NoError(t, err)
	require.Empty(t, left, "the replica has left its directory behind")
}
