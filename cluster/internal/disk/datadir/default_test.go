//go:build unix

package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

func mustDefault(t *testing.T) (*Default, string) {
	dir := filepath.Join(t.TempDir(), "default")
	d, err := OpenDefault(dir)
	require.NoError(t, err)
	t.Cleanup(func() { _ = d.Close() })
	return d, dir
}

// reopen opens a directory, changes its record, and returns the record that it had.
func reopen(t *testing.T, d *Default, id, address string, change func(*Record)) Record {
	i, err := d.Open(id, address)
	require.NoError(t, err)
	defer i.Close()
	found, next := i.Record(), i.Record()
	change(&next)
	require.NoError(t, i.Save(next))
	return found
}

// systemd-tmpfiles skips a directory that it cannot lock.
func TestDefaultIsLocked(t *testing.T) {
	_, dir := mustDefault(t)
	cleaner, err := os.Open(dir)
	require.NoError(t, err)
	defer cleaner.Close()
	require.ErrorIs(t, unix.Flock(int(cleaner.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK)
}

func TestDefaultAtANewAddress(t *testing.T) {
	d, _ := mustDefault(t)
	keep := func(*Record) {}
	first := reopen(t, d, "a", "old:1", keep)
	require.Equal(t, first.Ref, reopen(t, d, "a", "old:1", keep).Ref, "a restart has changed the instance")
	spare := reopen(t, d, "a", "new:1", func(r *Record) { r.Cluster = member.ClusterID{1} })
	require.NotEqual(t, first.Instance, spare.Instance, "a spare's copy has the original's instance")
	moved := reopen(t, d, "a", "third:1", keep)
	require.Equal(t, spare.Ref, moved.Ref, "want a member's record unchanged")
	require.Equal(t, "new:1", moved.Address, "want a member's record unchanged")
}

func TestSetAsideKeepsOnlyTheLast(t *testing.T) {
	d, dir := mustDefault(t)
	for _, id := range []string{"a", "b"} {
		reopen(t, d, id, "old:1", func(*Record) {})
		require.NoError(t, os.Mkdir(filepath.Join(dir, id), 0o700))
		require.NoError(t, d.SetAside())
	}
	top, _ := filepath.Glob(filepath.Join(dir, "*"))
	kept, _ := filepath.Glob(filepath.Join(dir, AsideDir, "[abs]*"))
	require.Len(t, top, 1, "want only the last contents")
	require.Len(t, kept, 1, "want only the last contents")
	require.Equal(t, "b", filepath.Base(kept[0]), "want only the last contents")
}
