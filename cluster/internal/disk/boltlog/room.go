package boltlog

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/cluster/internal/disk/raftlog"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/filesys"
)

const (
	// slack is the space that new entries leave for copies of old ones: an append rewrites the
	// first and the last leaf, each of which can have four entries of any size.
	slack = 2 * 4 * api.EntrySizeMax
	// batchSizeMax is the space for a leader's largest batch.
	batchSizeMax = 16 * (api.EntrySizeMax + pageSize)
	// growthMin is the least that the file grows by if there is space, since that costs an fsync.
	growthMin = 4 << 20
	// startGrowth is how much the file can grow after Open, whatever its share. A restarted node
	// must append before it learns what is committed, so it cannot take a snapshot first. It
	// also lets a new file become large enough for MakeRoom.
	startGrowth = 3 * batchSizeMax

	// The file never shrinks, so it takes at most 1/fileShare of its capacity. A compaction is due
	// at 1/crowdedShare, so that appends can continue during the snapshot.
	fileShare    = 2
	crowdedShare = 2 * fileShare
)

// room is the log's account of its space, in bytes. Log.writeMu guards the plain fields.
type room struct {
	capacity atomic.Int64 // the file's size, plus what the disk could add
	size     atomic.Int64 // the file's size, all of which is allocated
	used     atomic.Int64 // by the tree
	refused  atomic.Bool  // the last append did not fit, and no page was freed since

	end       int64 // bbolt has never used a page beyond it
	startSize int64 // the size at Open
	promised  bool  // MakeRoom has succeeded, and no append has followed
}

// SetAvailable tells the log how many more bytes the disk has for it. Until then, it has no limit.
func (l *Log) SetAvailable(bytes int64) { l.room.capacity.Store(l.room.size.Load() + bytes) }

// Crowded reports whether entries must be deleted soon, or appends will fail with raftlog.ErrFull.
func (l *Log) Crowded() bool {
	r := &l.room
	return !l.Reclaimable() && (r.refused.Load() || r.used.Load() > (r.capacity.Load()-slack)/crowdedShare)
}

// MakeRoom reserves space for the entries that will replace a suffix, or returns raftlog.ErrFull.
// After it succeeds, the next append does not return that error.
func (l *Log) MakeRoom() error {
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	if err := l.flush(); err != nil {
		return err
	}
	err := l.reserve(batchSizeMax)
	l.room.promised = err == nil
	return err
}

// admit reserves the space for an append.
func (l *Log) admit(records []*raft.Log) error {
	var need int64
	for _, record := range records {
		need += int64(len(record.Data) + len(record.Extensions) + pageSize)
	}
	err := l.reserve(need)
	promised := l.room.promised
	l.room.promised = false
	//fault:bolt-refuses-after-make-room false
	if promised && errors.Is(err, raftlog.ErrFull) {
		return nil
	}
	return err
}

// reserve ensures that the file has room for need more bytes, or returns raftlog.ErrFull.
func (l *Log) reserve(need int64) error {
	r := &l.room
	err := l.grow(r.end + need + slack)
	// A large entry needs consecutive pages, so freed ones count only if they are the majority.
	if errors.Is(err, raftlog.ErrFull) {
		err = l.grow(2*(r.used.Load()+need) + slack)
	}
	r.refused.Store(err != nil)
	return err
}

// grow extends the file to at least wanted bytes, or returns raftlog.ErrFull.
func (l *Log) grow(wanted int64) error {
	size := l.room.size.Load()
	if wanted <= size {
		return nil
	}
	capacity := l.room.capacity.Load()
	share := capacity / fileShare
	if wanted > max(share, min(capacity, l.room.startSize+startGrowth)) {
		return fmt.Errorf("%w: %s has %d of the %d MiB that are available",
			raftlog.ErrFull, fileName, size>>20, capacity>>20)
	}
	wanted = max(wanted, min(share, size+max(growthMin, size/4)))
	l.progress()
	if err := filesys.Allocate(l.file, wanted); err != nil {
		l.SetAvailable(0)
		return errors.Join(raftlog.OrFull(err), l.file.Truncate(size)) // ext4 keeps a partial allocation
	}
	return l.commit(l.file.Sync)
}

// measure updates the account after a write. BoltStore does not reveal where its pages end.
func (l *Log) measure() error {
	var metas [metaPages * pageSize]byte
	if _, err := l.file.ReadAt(metas[:], 0); err != nil {
		return err
	}
	info, err := l.file.Stat()
	if err != nil {
		return err
	}
	l.room.end = int64(newestMeta(metas[:]).Pages) * pageSize
	l.room.used.Store(l.room.end - int64(l.store.Stats().FreeAlloc))
	l.room.size.Store(info.Size())
	return nil
}
