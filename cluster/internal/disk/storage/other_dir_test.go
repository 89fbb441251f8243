package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
)

const otherDirText = "is not the one that the node opened"

// storeKiB appends an entry of that size. The first segment has 1024 KiB.
func storeKiB(s *openedStorage, index uint64, size int) error {
	return s.failStop.StoreLog(&raft.Log{Index: index, Term: 1, Data: make([]byte, size<<10)})
}

// Each operation that uses a path stops the storage, instead of using another node's directory.
func TestOtherDirectoryStopsStorage(t *testing.T) {
	twoSegments := func(t *testing.T, s *openedStorage) {
		require.NoError(t, errors.Join(storeKiB(s, 1, 600), storeKiB(s, 2, 600)))
	}
	// Each case prepares the storage, and returns what to do once its directory is another.
	for name, prepare := range map[string]func(*testing.T, *openedStorage) func() error{
		"create a snapshot": func(_ *testing.T, s *openedStorage) func() error {
			return func() error { return trySnapshot(s) }
		},
		"publish a snapshot": func(t *testing.T, s *openedStorage) func() error {
			_, trans := raft.NewInmemTransport("")
			sink, err := s.snaps.Create(1, 3, 1, raft.Configuration{}, 1, trans)
			require.NoError(t, err)
			return sink.Close
		},
		"list the snapshots": func(_ *testing.T, s *openedStorage) func() error {
			return func() error {
				_, err := s.snaps.List()
				return err
			}
		},
		"create a segment": func(_ *testing.T, s *openedStorage) func() error {
			return func() error { return errors.Join(storeKiB(s, 1, 600), storeKiB(s, 2, 600)) }
		},
		"publish a segment": func(t *testing.T, s *openedStorage) func() error {
			require.NoError(t, errors.Join(storeKiB(s, 1, 600), storeKiB(s, 2, 1)))
			return func() error { return storeKiB(s, 3, 600) }
		},
		"remove a segment": func(t *testing.T, s *openedStorage) func() error {
			twoSegments(t, s)
			return func() error { return s.failStop.DeleteRange(1, 1) }
		},
		"read a closed segment": func(t *testing.T, s *openedStorage) func() error {
			twoSegments(t, s)
			s.close(t)
			*s = *mustStorage(t, s.space.dir)
			return func() error { return s.failStop.readEntry(1, new(raft.Log)) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "data")
			s := writtenStorage(t, dir)
			use := prepare(t, s)
			requireUntouched := clustertest.ReplaceDir(t, dir, anotherNodesDir(t))
			require.ErrorContains(t, use(), otherDirText)
			require.ErrorIs(t, s.failStop.err(), failure.ErrStorage)
			s.close(t)
			requireUntouched()
		})
	}
}

// What needs no path continues, so that an operator can still save a backup.
func TestOtherDirectoryLeavesOpenFiles(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	s := writtenStorage(t, dir)
	requireUntouched := clustertest.ReplaceDir(t, dir, anotherNodesDir(t))
	require.NoError(t, storeKiB(s, 1, 1))
	vote(t, s, 10, "n1")
	_, err := s.CheckSpace()
	require.NoError(t, errors.Join(err, s.failStop.err()))
	require.ErrorContains(t, s.me.Save(s.me.Record()), otherDirText)
	s.close(t)
	requireUntouched()
}

// Raft would create the path again, perhaps on the mount point of a volume that has gone.
func TestRemovedDirectoryIsNotCreated(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	s := writtenStorage(t, dir)
	require.NoError(t, os.RemoveAll(dir))
	require.ErrorIs(t, trySnapshot(s), fs.ErrNotExist)
	require.NoDirExists(t, dir)
	require.NoError(t, storeKiB(s, 1, 1), "the log is still open")
}

// anotherNodesDir returns a directory with a snapshot, and with the spare segment that a crash
// leaves.
func anotherNodesDir(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), "other")
	s := writtenStorage(t, dir)
	takeSnapshot(t, s, 2)
	s.close(t)
	require.NoError(t, os.WriteFile(filepath.Join(dir, datadir.LogDir, "spare.tmp"), []byte("spare"), 0o600))
	return dir
}
