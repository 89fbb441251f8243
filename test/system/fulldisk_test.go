//go:build root

package system

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/volume"
)

// A disk has no room for a snapshot. The node keeps running, the failed snapshot leaves nothing
// behind, and the next one succeeds once there is room.
func TestSnapshotOnAFullDisk(t *testing.T) {
	t.Parallel()
	disk := volume.Tmpfs(t, 32<<20)
	port, data := porttest.Port(t), filepath.Join(disk, "data")
	n := start(t, exec.Command(binary, singleNode(data, port, "--snapshot-interval", "200ms", "--log-level", "info")...))
	n.AwaitReady(t)
	snapshots := func(ending string) []string {
		found, err := filepath.Glob(filepath.Join(data, "snapshots", "*"+ending))
		require.NoError(t, err)
		return found
	}
	// A node is ready within milliseconds, and might still be creating files that it will delete.
	kit.WaitFor(t, "the first snapshot", func() bool { return len(snapshots("[0-9]")) > 0 })
	// The node would delete its reserve to make room. With a second link, that frees nothing.
	kit.WaitFor(t, "the reserve", func() bool {
		return os.Link(filepath.Join(data, "reserve"), filepath.Join(disk, "reserve")) == nil
	})
	fillDisk(t, disk, 48<<10)

	client, err := lockapi.Open(t.Context(), fmt.Sprintf("lockd://127.0.0.1:%d", port), lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	for i := range 8 { // 32 KiB of names each, which all go into a snapshot
		if _, err := client.All(longNames(fmt.Sprint(i, "/"))...).Acquire(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(tail(n.Stderr.String(), 30))
		}
	})
	n.awaitLog(t, "failed to take snapshot")
	// Each retry briefly creates a file.
	kit.WaitFor(t, "nothing is left of it", func() bool { return len(snapshots(".tmp")) == 0 })
	before := snapshots("[0-9]")
	require.NoError(t, os.Remove(filepath.Join(disk, "filler")))
	kit.WaitFor(t, "a snapshot is taken", func() bool {
		return slices.ContainsFunc(snapshots("[0-9]"), func(taken string) bool { return !slices.Contains(before, taken) })
	})
	if !n.Running() {
		t.Fatalf("it has ended:\n%s", tail(n.Stderr.String(), 5))
	}
}

// fillDisk fills a disk until left bytes are free.
func fillDisk(t *testing.T, disk string, left int64) {
	t.Helper()
	file, err := os.Create(filepath.Join(disk, "filler"))
	require.NoError(t, err)
	defer file.Close()
	kit.WaitFor(t, "the disk is full", func() bool { // the node can write concurrently
		var free unix.Statfs_t
		require.NoError(t, unix.Statfs(disk, &free))
		return unix.Fallocate(int(file.Fd()), 0, 0, int64(free.Bavail)*free.Bsize-left) == nil
	})
}
