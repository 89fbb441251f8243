package fleet

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// startDefault starts three voters with default directories, and returns those too.
func (f *testFleet) startDefault() (all []*testReplica, dirs []string) {
	f.t.Helper()
	configs, dirs := make([]Config, 3), make([]string, 3)
	for i := range configs {
		configs[i], dirs[i] = f.listDefault()
	}
	all = f.open(configs...)
	f.awaitShape(all, 3, 0)
	return all, dirs
}

func TestCloseDeletesTheDefaultDirectory(t *testing.T) {
	bubble.Test(t, testCloseDeletesTheDefaultDirectory)
}

func testCloseDeletesTheDefaultDirectory(t *testing.T) {
	f := newTestFleet(t, withoutLeaveOnClose)
	all, dirs := f.startDefault()
	f.store(all[0])
	for i, r := range all[:2] {
		f.leave(r)
		left, err := os.ReadDir(dirs[i])
		require.NoError(t, err)
		require.Len(t, left, 1, "want only the record")
	}
	f.requireStored(all[2])
	require.NoError(t, all[2].Close(t.Context()))

	f.listed = []string{all[0].config.Listen, all[1].config.Listen, all[2].config.Listen}
	began := time.Now()
	f.token(f.open(all[0].config, all[1].config, all[2].config)[0])
	require.Less(t, time.Since(began), lockapi.DefaultTTL, "the next cluster has waited after a clean end")
}

func TestAllCloseTogether(t *testing.T) { bubble.Test(t, testAllCloseTogether) }

func testAllCloseTogether(t *testing.T) {
	f := newTestFleet(t, withoutLeaveOnClose)
	all, dirs := f.startDefault()
	for _, r := range all {
		f.hold(r, r.ID())
	}
	f.leave(all...)
	for _, dir := range dirs {
		_, err := os.Stat(filepath.Join(dir, datadir.LogDir))
		require.ErrorIs(t, err, fs.ErrNotExist)
	}
}

// All hosts are shut down, and the cluster resumes when they are back. The last one has no quorum
// with which to close its session.
func TestCloseWithDataDirKeepsMembership(t *testing.T) {
	bubble.Test(t, testCloseWithDataDirKeepsMembership)
}

func testCloseWithDataDirKeepsMembership(t *testing.T) {
	f := newTestFleet(t, withoutLeaveOnClose)
	all := f.start(3)
	f.awaitShape(all, 3, 0)
	for _, r := range all {
		f.store(r)
	}
	id := all[0].status().ClusterID
	for _, r := range all {
		require.NoError(t, r.Close(t.Context()))
	}
	all = f.open(all[0].config, all[1].config, all[2].config)
	f.requireStored(all[0])
	require.Equal(t, id, all[0].status().ClusterID, "the cluster was replaced")
}

func TestLeaveOnCloseScalesIn(t *testing.T) { bubble.Test(t, testLeaveOnCloseScalesIn) }

func testLeaveOnCloseScalesIn(t *testing.T) {
	f := newTestFleet(t, nil)
	all := f.start(3)
	f.awaitShape(all, 3, 0)
	f.store(all[0])
	f.leave(all[:2]...)
	f.awaitShape(all[2:], 1, 0)
	f.requireStored(all[2])
}

// A voter cannot leave without a quorum, and its directory can restore one.
func TestFailedLeavingKeepsTheDirectory(t *testing.T) {
	bubble.Test(t, testFailedLeavingKeepsTheDirectory)
}

func testFailedLeavingKeepsTheDirectory(t *testing.T) {
	f := newTestFleet(t, withoutLeaveOnClose)
	all, _ := f.startDefault()
	f.store(all[2])
	all[1].kill()
	all[2].kill()
	ctx, cancel := context.WithTimeout(t.Context(), 3*heartbeat)
	defer cancel()
	require.ErrorIs(t, all[0].Close(ctx), context.DeadlineExceeded)
	require.ErrorIs(t, all[0].Close(t.Context()), context.DeadlineExceeded) // the same result
	back := f.open(all[0].config, all[1].config)
	f.requireStored(back[0])
}
