//go:build unix

package storage

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
)

// For each of a node's files, the disk fails one write and then recovers. The failed write is never
// acknowledged. If the file is part of what the node has promised to others, nothing more is
// written to it, because the disk's state is unknown until a restart. After the restart the node
// has its previous state, or a term that it never revealed.
func TestFailedWriteOfEachFile(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	// Writes beyond a limit fail, in all files of the process.
	beyond := func(limit uint64) func(*openedStorage) func() {
		return func(*openedStorage) func() { return setLimit(t, unix.RLIMIT_FSIZE, limit) }
	}
	for _, c := range []struct {
		file  string
		fail  func(*openedStorage) (repair func())
		write func(*openedStorage) error
		final bool
	}{
		{datadir.IdentityFile, beyond(0), func(s *openedStorage) error { return s.me.Save(s.me.Record()) }, true},
		{datadir.LogDir, beyond(0), func(s *openedStorage) error { return s.failStop.StoreLogs(testLogs(4, 5)) }, true},
		{datadir.StoreFile, refuseBolt, raiseTerm, true},    // the vote file accepts the term
		{datadir.VoteFile, refuseVoteFile, raiseTerm, true}, // raft.db never gets it
		{datadir.SnapshotDir, beyond(0), trySnapshot, false},
		{datadir.ReserveFile, beyond(0), func(s *openedStorage) error { _, err := s.CheckSpace(); return err }, false},
	} {
		t.Run(c.file, func(t *testing.T) {
			dir, _, last := votedDir(t)
			s := mustStorage(t, dir)
			require.NoError(t, s.failStop.StoreLogs(testLogs(1, 3)))
			repair := c.fail(s)
			err := c.write(s)
			repair()
			if err == nil {
				t.Error("the write failed, but no error was reported")
			}
			if err := c.write(s); (err != nil) != c.final {
				t.Errorf("the next write: %v", err)
			}
			_, _ = s.Close(), s.me.Close()
			s = mustStorage(t, dir)
			wantLogs(t, s.failStop, 1, 3)
			raised := last
			raised.term++
			if got := s.votes.read(); got != last && got != raised {
				t.Errorf("the vote is %+v, and was %+v", got, last)
			}
		})
	}
}

// raiseTerm raises the term, and returns when both files have it, or one has failed.
func raiseTerm(s *openedStorage) error {
	term := s.votes.read().term + 1
	err := errors.Join(s.failStop.SetUint64([]byte(keyTerm), term), s.failStop.saveTerm(term))
	s.votes.mirror.writer.Wait()
	return errors.Join(err, s.failStop.err())
}

// refuseBolt closes raft.db.
func refuseBolt(s *openedStorage) (repair func()) {
	_ = s.votes.mirror.db.Close()
	return func() {}
}

// refuseVoteFile makes the vote file read-only, though raft.db can be written.
func refuseVoteFile(s *openedStorage) (repair func()) {
	sound := s.votes.primary.handle
	refusing, err := os.Open(filepath.Join(s.space.dir, datadir.VoteFile))
	if err != nil {
		panic(err)
	}
	s.votes.primary.handle = refusing
	return func() {
		_ = refusing.Close()
		s.votes.primary.handle = sound
	}
}

func trySnapshot(s *openedStorage) error {
	_, trans := raft.NewInmemTransport("")
	sink, err := s.snaps.Create(1, 3, 1, raft.Configuration{}, 1, trans)
	if err != nil {
		return err
	}
	if err := sink.(privateSink).writeLabel(); err != nil {
		_ = sink.Cancel()
		return err
	}
	return sink.Close()
}
