package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/raftlog"
)

// reserveShare: the reserve takes at most one part in so many of a disk.
const reserveShare = 8

// Space is how much space the disk of the data directory has.
type Space struct {
	Free int64 // bytes, without the reserve
	Size int64 // of the disk, in bytes; 0 if that is not known
	// Low: the free space may not be enough for the next part of the log and a snapshot.
	Low bool
	// Full: there was no space for the next part of the log. Nothing can be appended to it.
	Full bool
}

// A space keeps a reserve on the disk: a file as large as the next snapshot and the next part of the
// log. When the disk is low, the next snapshot gets its space. After it, the beginning of the log can
// be deleted, which frees more.
type space struct {
	dir string

	mu  sync.Mutex // guards the fields below, and the reserve
	now Space
}

func (s *space) read() Space {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now
}

// stored notes whether the log could be appended to.
func (s *space) stored(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil || errors.Is(err, raftlog.ErrFull) {
		s.now.Full = err != nil
	}
}

// check looks at the disk. It makes the reserve if there is space for it twice, and lets it grow with
// the snapshots.
func (s *space) check(snaps raft.SnapshotStore) (Space, error) {
	free, total, err := datadir.DiskSpace(s.dir)
	if err != nil || total == 0 {
		return s.read(), err // total 0: not known on this system
	}
	need := int64(raftlog.SegmentSize)
	if list, err := snaps.List(); err == nil && len(list) > 0 {
		need += list[0].Size
	}
	need = min(need, total/reserveShare)
	s.mu.Lock()
	defer s.mu.Unlock()
	reserved := int64(0)
	if info, err := os.Stat(s.reserve()); err == nil {
		reserved = info.Size()
	}
	enough := 2 * need
	if s.now.Low {
		enough += need / 4 // so that it does not change all the time
	}
	if free >= raftlog.SegmentSize {
		s.now.Full = false // the next append will tell
	}
	s.now.Free, s.now.Size, s.now.Low = free, total, s.now.Full || free+reserved < enough
	if s.now.Low || reserved >= need {
		return s.now, nil
	}
	return s.now, s.makeReserve(need)
}

func (s *space) reserve() string { return filepath.Join(s.dir, datadir.ReserveFile) }

func (s *space) makeReserve(size int64) error {
	file, err := os.OpenFile(s.reserve(), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(raftlog.Allocate(file, size), file.Close())
}

// release frees the reserve if the disk is low.
func (s *space) release() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.now.Low {
		return nil
	}
	if err := os.Remove(s.reserve()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
