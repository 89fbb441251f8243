package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
)

// reserveDivisor limits the reserve to 1/reserveDivisor of the disk.
const reserveDivisor = 8

// Space describes the disk that holds the data directory.
type Space struct {
	Free int64 // free bytes, excluding the reserve
	Size int64 // total bytes, or 0 if unknown
	// Low means that there might not be enough space for the next log segment and a snapshot.
	Low bool
	// Full means that there was no space for the next log segment, so appends fail.
	Full bool
}

// A space maintains a reserve on the disk: a file as large as the next snapshot plus the next log
// segment. When space is low, the reserve is released for the next snapshot, after which compacting
// the log frees more.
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

// stored records the result of an append.
func (s *space) stored(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil || errors.Is(err, raftlog.ErrFull) {
		s.now.Full = err != nil
	}
}

// check measures the disk and updates the reserve.
func (s *space) check(snaps raft.SnapshotStore) (Space, error) {
	free, total, err := datadir.DiskSpace(s.dir)
	if err != nil || total == 0 {
		return s.read(), err // total is 0 on unsupported platforms
	}
	var snapshot int64
	if list, err := snaps.List(); err == nil && len(list) > 0 {
		snapshot = list[0].Size
	}
	return s.update(free, total, snapshot)
}

// update records the disk's free and total bytes. It creates the reserve if there is room for twice
// its size, and grows it along with the size of the latest snapshot.
func (s *space) update(free, total, snapshot int64) (Space, error) {
	need := min(raftlog.SegmentSize+snapshot, total/reserveDivisor)
	s.mu.Lock()
	defer s.mu.Unlock()
	reserved := int64(0)
	if info, err := os.Stat(s.reserve()); err == nil {
		reserved = info.Size()
	}
	enough := 2 * need
	if s.now.Low {
		enough += need / 4 // hysteresis
	}
	if free >= raftlog.SegmentSize {
		s.now.Full = false // the next append will confirm it
	}
	s.now.Free = free
	s.now.Size = total
	s.now.Low = s.now.Full || free+reserved < enough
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

// release frees the reserve if space is low.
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
