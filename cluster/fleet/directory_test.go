package fleet

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// listDefault is list for a replica with the default directory and ID. It also returns the
// directory.
func (f *testFleet) listDefault() (c Config, dir string) {
	c = f.list()
	c.ID, c.DataDir = "", ""
	host, port, _ := net.SplitHostPort(c.Listen)
	dir = filepath.Join(os.TempDir(), fmt.Sprintf("lockd-%d-%s-%s", os.Getuid(), host, port))
	require.NoError(f.t, os.RemoveAll(dir))
	f.t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return c, dir
}

func (f *testFleet) store(r *testReplica) {
	f.t.Helper()
	held := f.hold(r, "x")
	require.NoError(f.t, held.StoreEphemeral(f.context(), "kept"))
	require.NoError(f.t, held.Release(f.context()))
}

func (f *testFleet) requireStored(r *testReplica) {
	f.t.Helper()
	f.token(r) // waits for the cluster
	stored, err := r.Client().Load(f.context(), "x")
	require.NoError(f.t, err)
	require.Equal(f.t, "kept", stored.Value)
}

func (f *testFleet) awaitWaiting(r *testReplica, text string) {
	f.t.Helper()
	kit.WaitFor(f.t, "the status: "+text, func() bool { return strings.Contains(r.status().Waiting, text) })
}

// The only voter restarts at a new address. It takes no part in Raft while a listed address is
// silent, and the newcomer there then forms no cluster next to it.
//
//fault:copied-directory-resumes
func TestDefaultDirectoryMoves(t *testing.T) { bubble.Test(t, testDefaultDirectoryMoves) }

func testDefaultDirectoryMoves(t *testing.T) {
	f := newTestFleet(t, nil)
	c, dir := f.listDefault()
	first := f.open(c)[0]
	f.store(first)
	f.crash(first)

	c, moved := f.listDefault()
	require.NoError(t, os.Rename(dir, moved))
	silent := f.list()
	second := f.launch(c)
	kit.WaitFor(t, "the wait for the silent address", func() bool {
		require.Empty(t, second.status().Leader, "it leads before every address has responded")
		return strings.Contains(second.status().Waiting, "not a copy: no response from "+silent.Listen)
	})
	time.Sleep(3 * heartbeat) // an election would have begun
	require.Empty(t, second.status().Leader, "it leads before every address has responded")
	f.requireStored(f.open(silent)[0])
	require.Equal(t, first.ID(), second.ID(), "the member has another ID")
}

// Replicas that have all moved do not wait for each other.
func TestEveryDefaultDirectoryMoves(t *testing.T) { bubble.Test(t, testEveryDefaultDirectoryMoves) }

func testEveryDefaultDirectoryMoves(t *testing.T) {
	f := newTestFleet(t, nil)
	configs, dirs := make([]Config, 3), make([]string, 3)
	for i := range configs {
		configs[i], dirs[i] = f.listDefault()
	}
	all := f.open(configs...)
	f.awaitShape(all, 3, 0)
	f.store(all[0])
	f.crash(all...)
	for i, old := range dirs {
		configs[i], dirs[i] = f.listDefault()
		require.NoError(t, os.Rename(old, dirs[i]))
	}
	all = f.open(configs...)
	f.awaitShape(all, 3, 0)
	f.requireStored(all[0])
}

// A copy of the only voter's directory would grant the same locks. It joins as a new replica
// instead, even if discovery does not list the original.
func TestCopiedDefaultDirectory(t *testing.T) {
	t.Parallel()
	for _, listed := range []bool{true, false} {
		bubble.Run(t, fmt.Sprint("listed=", listed), func(t *testing.T) {
			f := newTestFleet(t, nil)
			c, dir := f.listDefault()
			original := f.open(c)[0]
			f.hold(original, "x")
			kit.WaitFor(t, "the founder's last write", func() bool {
				record, err := datadir.ReadIdentity(dir)
				return err == nil && len(record.InitialMembers) == 0
			})
			if !listed {
				f.unlist(original)
			}
			c, image := f.listDefault()
			clustertest.CopyDir(t, dir, image)
			copied := f.open(c)[0]
			f.requireTaken(copied, "x")
			f.awaitShape([]*testReplica{original, copied}, 1, 1)
			require.NotEqual(t, original.ID(), copied.ID(), "the copy has kept the original's ID")
			_, err := datadir.ReadIdentity(filepath.Join(image, datadir.AsideDir))
			require.NoError(t, err)
			require.Contains(t, f.log.String(), "set the contents aside", "no alarm was logged")
			require.NotContains(t, f.log.String(), "load balancer", "the copy counts as a load balancer")
		})
	}
}

// An image has the directory of a cluster that the fleet has never heard of. The replica's own
// client must not keep to that cluster.
//
//fault:copy-names-its-cluster
func TestDefaultDirectoryOfAnotherCluster(t *testing.T) {
	bubble.Test(t, testDefaultDirectoryOfAnotherCluster)
}

func testDefaultDirectoryOfAnotherCluster(t *testing.T) {
	f := newTestFleet(t, nil)
	c, dir := f.listDefault()
	old := f.open(c)[0]
	f.token(old)
	f.crash(old)
	f.hold(f.start(1)[0], "x")

	c, image := f.listDefault()
	require.NoError(t, os.Rename(dir, image))
	booted := f.launch(c)
	first := booted.backend.Membership()
	f.token(booted)
	f.requireTaken(booted, "x")
	require.NotContains(t, f.log.String(), "two clusters", "the image counts as a second cluster")
	require.NoError(t, first.Err(), "the client had adopted the image's cluster, and had to move")
}

// If its default directory is damaged, the replica starts. A DataDir is refused instead.
func TestDamagedDefaultDirectory(t *testing.T) { bubble.Test(t, testDamagedDefaultDirectory) }

func testDamagedDefaultDirectory(t *testing.T) {
	f := newTestFleet(t, nil)
	c, dir := f.listDefault()
	r := f.open(c)[0]
	r.kill()
	intact := filepath.Join(t.TempDir(), "intact")
	clustertest.CopyDir(t, dir, intact)
	garble := func(pattern string) (err error) {
		paths, _ := filepath.Glob(filepath.Join(dir, pattern))
		for _, path := range paths {
			err = errors.Join(err, os.WriteFile(path, []byte("garbage"), 0o600))
		}
		return err
	}
	for name, damage := range map[string]func() error{
		"no identity":      func() error { return os.Remove(filepath.Join(dir, datadir.IdentityFile)) },
		"no log":           func() error { return os.RemoveAll(filepath.Join(dir, datadir.LogDir)) },
		"damaged identity": func() error { return garble(datadir.IdentityFile) },
		"damaged log":      func() error { return garble(datadir.LogDir + "/*") },
	} {
		require.NoError(t, os.RemoveAll(dir))
		clustertest.CopyDir(t, intact, dir)
		require.NoError(t, damage())
		explicit := c
		explicit.DataDir, explicit.ID = dir, r.ID()
		_, err := Open(t.Context(), explicit)
		require.Error(t, err, name+": a damaged DataDir was accepted")

		alarms := strings.Count(f.log.String(), "set the contents aside")
		f.launch(c).kill()
		_, err = os.Stat(filepath.Join(dir, datadir.AsideDir, datadir.VoteFile))
		require.NoError(t, err)
		require.Equal(t, alarms+1, strings.Count(f.log.String(), "set the contents aside"), name+": want one alarm")
	}
}

// A member that was down when its cluster ended does not make the next fleet wait for that cluster.
func TestEndLeavesARecord(t *testing.T) { bubble.Test(t, testEndLeavesARecord) }

func testEndLeavesARecord(t *testing.T) {
	f := newTestFleet(t, nil)
	c, dir := f.listDefault()
	last := f.open(c)[0]
	crashed := f.start(1)[0]
	f.awaitShape([]*testReplica{last, crashed}, 1, 1)
	f.crash(crashed)
	kit.WaitFor(t, "the leader to give up the standby", func() bool { return len(last.status().Nodes) == 1 })
	time.Sleep(2 * heartbeat) // its last report can be later than its last heartbeat
	f.leave(last)
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, left, 1)

	f.mu.Lock()
	f.listed = []string{c.Listen, crashed.config.Listen}
	f.mu.Unlock()
	f.token(f.open(crashed.config, c)[0])
}

// A founder crashes as soon as its record names the cluster, and restarts at a new address. It must
// still set the cluster up.
func TestFounderMovesBeforeItHasALog(t *testing.T) {
	bubble.Test(t, testFounderMovesBeforeItHasALog)
}

func testFounderMovesBeforeItHasALog(t *testing.T) {
	f := newTestFleet(t, nil)
	c, dir := f.listDefault()
	c.MinReplicas = 2 // so that it forms nothing itself
	founder := f.launch(c)
	f.crash(founder)
	identity, err := datadir.Open(dir, founder.ID())
	require.NoError(t, err)
	record := identity.Record()
	record.Cluster = member.NewClusterID(time.Now())
	record.InitialMembers = []datadir.InitialMember{{Ref: record.Ref, Address: c.Listen, Level: api.LevelFirst}}
	require.NoError(t, errors.Join(identity.Save(record), identity.Close()))

	c, moved := f.listDefault()
	require.NoError(t, os.Rename(dir, moved))
	resumed := f.launch(c)
	f.token(resumed)
	require.Equal(t, record.Cluster.String(), resumed.status().ClusterID, "it has formed another cluster")
}

// A replica that leaves deletes only the directory that it opened.
func TestLeaveSparesAnotherDirectory(t *testing.T) { bubble.Test(t, testLeaveSparesAnotherDirectory) }

func testLeaveSparesAnotherDirectory(t *testing.T) {
	f := newTestFleet(t, nil)
	c, dir := f.listDefault()
	r := f.open(c)[0]
	f.token(r)
	other := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(other, datadir.VoteFile), []byte("another's"), 0o600))
	requireUntouched := clustertest.ReplaceDir(t, dir, other)
	require.ErrorContains(t, r.Close(f.context()), "is not the one that the node opened")
	requireUntouched()
}
