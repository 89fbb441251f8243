package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
	"github.com/lockd-io/lockd/internal/filesys"
)

// reserveDivisor limits the reserve to 1/reserveDivisor of the disk.
const reserveDivisor = 8

// Space describes the disk that holds the data directory.
type Space struct {
	Free int64 // free bytes, excluding the reserve
	Size int64 // total bytes, or 0 if unknown
	// Low means that there might not be enough space for the next log segment and a snapshot.
	Low bool
	// Full means that there was no space for the log, so appends fail.
	Full bool
}

// A space maintains a reserve on the disk: a file as large as the next snapshot plus the next log
// segment. When space is low, the reserve is released for the next snapshot, after which compacting
// the log frees more.
type space struct {
	dir      string
	paged    pagedLog      // nil with another kind of log
	crowded  atomic.Bool   // crowding has been signaled
	crowding chan struct{} // see Storage.Crowding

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
	defer s.noteCrowding()
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil || errors.Is(err, raftlog.ErrFull) {
		s.now.Full = err != nil
	}
}

// check measures the disk and updates the reserve.
func (s *space) check(snaps raft.SnapshotStore) (Space, error) {
	s.crowded.Store(false) // the snapshot might have failed, or freed too little
	disk, snapshot, err := s.measure(snaps)
	if err != nil || disk.Size == 0 {
		return s.read(), err
	}
	return s.update(disk.Free, disk.Size, snapshot)
}

// measure returns the disk's free and total bytes, and the latest snapshot's size, and limits the
// log accordingly. All are 0 on unsupported platforms.
func (s *space) measure(snaps raft.SnapshotStore) (disk Space, snapshot int64, err error) {
	v, err := filesys.VolumeOf(s.dir)
	if err != nil || v.Total == 0 {
		return Space{}, 0, err
	}
	if list, err := snaps.List(); err == nil && len(list) > 0 {
		snapshot = list[0].Size
	}
	s.limitLog(v.Free, snapshot)
	return Space{Free: v.Free, Size: v.Total}, snapshot, nil
}

// update records the disk's free and total bytes. It creates the reserve if there is room for twice
// its size, and grows it along with the size of the latest snapshot.
func (s *space) update(free, total, snapshot int64) (Space, error) {
	need := min(raftlog.SegmentSize+snapshot, total/reserveDivisor)
	s.mu.Lock()
	defer s.mu.Unlock()
	reserved := s.reserved()
	enough := 2 * need
	if s.now.Low {
		enough += need / 4 // hysteresis
	}
	// A paged log keeps its file, so a small disk might never have a segment's size free again.
	if free >= raftlog.SegmentSize || s.paged != nil && free > s.now.Free {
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

// reserved returns the reserve's size.
func (s *space) reserved() int64 {
	if info, err := os.Stat(s.reserve()); err == nil {
		return info.Size()
	}
	return 0
}

func (s *space) makeReserve(size int64) error {
	file, err := os.OpenFile(s.reserve(), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(filesys.Allocate(file, size), file.Close())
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
