package storage

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
)

// votedDir is the closed directory of a node that has voted for n2 in term 6 and for n3 in term 7.
func votedDir(t *testing.T) (dir string, identity datadir.Record, last hardState) {
	t.Helper()
	dir = t.TempDir()
	s := mustStorage(t, dir)
	promiseSomebody(t, s.me)
	vote(t, s, 6, "n2@127.0.0.1:2")
	last = hardState{7, 7, "n3@127.0.0.1:3"}
	vote(t, s, last.term, last.candidate)
	identity = s.me.Record()
	s.close(t)
	return dir, identity, last
}

func vote(t *testing.T, s *openedStorage, term uint64, candidate string) {
	t.Helper()
	if err := errors.Join(s.failStop.SetUint64([]byte(keyTerm), term), s.failStop.SetUint64([]byte(keyVoteTerm), term),
		s.failStop.Set([]byte(keyVoteFor), []byte(candidate))); err != nil {
		t.Fatal(err)
	}
}

// tryVotes opens the votes, and returns a panic over damaged data as an error, as Open does.
func tryVotes(dir string, identity datadir.Record) (b hardState, err error) {
	err = (&failStop{}).withRecover("open", func() error {
		v, err := openVotes(dir, identity)
		if err == nil {
			b, err = v.read(), v.Close()
		}
		return err
	})
	return b, err
}

// If the newer meta page is corrupt, bbolt rolls back the last write. The vote file has that write,
// and both files have it after a restart.
func TestLostWriteIsRestored(t *testing.T) {
	dir, identity, last := votedDir(t)
	path := filepath.Join(dir, datadir.StoreFile)
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	page, txid := len(data), uint64(0)
	for _, at := range []int{0, os.Getpagesize()} { // the transaction ID is at 48, after a 16-byte page header
		if id := binary.NativeEndian.Uint64(data[at+16+48:]); id > txid {
			page, txid = at, id
		}
	}
	data[page+16+24]++
	require.NoError(t, os.WriteFile(path, data, 0o600))
	if got, sound, _ := readBolt(path, logOwner(identity.Instance)); !sound || got.hardState == last {
		t.Fatalf("bbolt has %+v still (%v): this test damages nothing", got, sound)
	}

	mustStorage(t, dir).close(t)
	if got, sound, _ := readBolt(path, logOwner(identity.Instance)); !sound || got.hardState != last {
		t.Fatalf("bbolt has %+v, want %+v: %v", got, last, sound)
	}
	if got, err := tryVotes(dir, identity); err != nil || got != last {
		t.Fatalf("%+v, want %+v: %v", got, last, err)
	}
}

// However raft.db is corrupted, the vote file has the last vote, and a restart repairs raft.db.
func TestRaftDBIsRepaired(t *testing.T) {
	for name, spoil := range map[string]func(t *testing.T, path string){
		"missing": func(t *testing.T, path string) { require.NoError(t, os.Remove(path)) },
		"zeros":   func(t *testing.T, path string) { writeAll(t, path, make([]byte, 32<<10)) },
		// except the first two, which have checksums
		"no page":    func(t *testing.T, path string) { damageFile(t, path, 2*4096) },
		"it was cut": func(t *testing.T, path string) { writeAll(t, path, make([]byte, 100)) },
		"another node's": func(t *testing.T, path string) {
			other, _, _ := votedDir(t)
			require.NoError(t, os.Rename(filepath.Join(other, datadir.StoreFile), path))
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir, identity, last := votedDir(t)
			path := filepath.Join(dir, datadir.StoreFile)
			spoil(t, path)
			s := mustStorage(t, dir)
			if got := s.votes.read(); got != last {
				t.Errorf("%+v, want %+v", got, last)
			}
			s.close(t)
			if got, sound, _ := readBolt(path, logOwner(identity.Instance)); !sound || got.hardState != last {
				t.Errorf("raft.db has %+v, %v", got, sound)
			}
		})
	}
}

func writeAll(t *testing.T, path string, data []byte) {
	t.Helper()
	require.NoError(t, os.WriteFile(path, data, 0o600))
}

// If the last vote might have been lost, the files are rejected and left unchanged.
func TestDamagedVoteIsRefused(t *testing.T) {
	for name, spoil := range map[string]func(t *testing.T, dir string){
		"no raft.db, and one pair": func(t *testing.T, dir string) { // that pair might have had a later vote
			damageFile(t, filepath.Join(dir, datadir.StoreFile), 0)
			damageFile(t, filepath.Join(dir, datadir.VoteFile), pairSize)
		},
		"a missing raft.db, and one pair": func(t *testing.T, dir string) {
			require.NoError(t, os.Remove(filepath.Join(dir, datadir.StoreFile)))
			damageFile(t, filepath.Join(dir, datadir.VoteFile), pairSize)
		},
		"a short vote file": func(t *testing.T, dir string) {
			require.NoError(t, os.Truncate(filepath.Join(dir, datadir.VoteFile), slotSize))
		},
		"no slot": func(t *testing.T, dir string) { damageFile(t, filepath.Join(dir, datadir.VoteFile), 0) },
	} {
		t.Run(name, func(t *testing.T) {
			dir, _, _ := votedDir(t)
			spoil(t, dir)
			before := readVoteFiles(t, dir)
			_, err := tryStorage(t, dir)
			clustertest.WantError(t, err, "the term or the vote is damaged")
			clustertest.WantError(t, err, "keep a copy")
			if readVoteFiles(t, dir) != before {
				t.Error("it changed the files")
			}
		})
	}
}

func readVoteFiles(t *testing.T, dir string) string {
	t.Helper()
	all := ""
	for _, name := range []string{datadir.StoreFile, datadir.VoteFile} {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		require.NoError(t, err)
		all += name + string(data)
	}
	return all
}

// A node whose term is older than its log has forgotten votes, even if both files agree.
func TestTermBelowTheLogIsRefused(t *testing.T) {
	for name, write := range map[string]func(*openedStorage){
		"an entry": func(s *openedStorage) {
			require.NoError(t, s.failStop.StoreLogs(testLogs(1, 3)))
		},
		"a snapshot": func(s *openedStorage) { takeSnapshotOf(t, s, 3, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := mustStorage(t, dir)
			write(s)
			s.close(t)
			_, err := tryStorage(t, dir)
			clustertest.WantError(t, err, "the term is 0, and the log has reached term 1")
		})
	}
}

// Which of the two files wins.
func TestLatestHardState(t *testing.T) {
	one, two := numberedHardState{hardState{term: 1}, 3}, numberedHardState{hardState{term: 2}, 4}
	for _, c := range []struct {
		bolt    numberedHardState
		sound   bool
		file    numberedHardState
		whole   bool
		want    numberedHardState
		damaged bool
	}{
		{two, true, one, true, two, false}, {two, true, one, false, two, false}, {one, true, two, true, two, false},
		{two, true, two, true, two, false},
		{numberedHardState{}, false, two, true, two, false},
		{numberedHardState{}, false, two, false, two, true},
		{two, true, numberedHardState{hardState{term: 2, candidate: "n1"}, 4}, true, two, true},
	} {
		if b, err := latestHardState(c.bolt, c.sound, c.file, c.whole); errors.Is(err, errDamagedVote) != c.damaged ||
			err == nil && b != c.want {
			t.Errorf("%+v: got %+v, %v; want the row's state or error", c, b, err)
		}
	}
}

// A file that cannot be opened right now is not corrupt: it might be the only one with the last
// vote.
func TestRaftDBInUse(t *testing.T) {
	t.Parallel()
	dir, identity, last := votedDir(t)
	path := filepath.Join(dir, datadir.StoreFile)
	other, err := openBolt(path, false)
	require.NoError(t, err)
	if b, err := tryVotes(dir, identity); err == nil || errors.Is(err, errDamagedVote) {
		t.Errorf("got %+v, %v; want an error other than corruption", b, err)
	}
	require.NoError(t, other.Close())
	if got, err := tryVotes(dir, identity); err != nil || got != last {
		t.Errorf("%+v, %v; want %+v", got, err, last)
	}
}
