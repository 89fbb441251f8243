package raftlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// SegmentSize is the size of a segment in bytes. It is small enough for compaction to free space,
// and large enough that rotation, which delays appends by a few milliseconds, is rare.
const SegmentSize = 16 << 20

// firstSize is the size of the first segment. It is smaller because Open reads whole segments, and
// a short log should open quickly.
const firstSize = 1 << 20

// sealSize is the space reserved at the end of a segment for its seal record.
const sealSize = recordHeader

// ErrDamaged is wrapped by every error that indicates corrupt data.
var ErrDamaged = errors.New("the log is damaged")

func damagedf(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrDamaged}, args...)...)
}

var errClosed = errors.New("the log is closed")

// A location is the position of an entry's record on disk.
type location struct {
	segment *segment
	offset  uint32
	size    uint32 // payload size
}

// A Log is a raft.LogStore with contiguous indexes. Only one goroutine may append at a time, as in
// Raft; all other methods are safe for concurrent use.
type Log struct {
	dir         string
	owner       Owner
	segmentSize int64
	step        step
	guard       func() error // see Guard; may be nil
	readOnly    bool         // see Read

	// Owned by the appending goroutine.
	appending atomic.Bool
	tail      *segment
	offset    int64  // offset of the next record in tail
	lastWrite uint64 // sequence number of the last write
	unsynced  bool   // the last write has not been fsynced
	failed    error  // a write failed, so the state of the disk is unknown
	buffer    []byte
	directory *os.File // kept open for fsync
	spare     *os.File // the next segment's file; nil until it is created
	noSpare   bool     // creating spare failed, so rotate must create the file

	mu        sync.RWMutex // guards the fields below; readers hold it while they read a file
	closed    bool
	segments  []*segment // oldest first; the last is tail
	first     uint64     // index of locations[0]
	locations []location
	stale     []uint64 // numbers of older segments that should have been removed

	openMu sync.Mutex // guards opened and its file; acquired after mu
	opened *segment   // the only open segment other than tail; may be nil
}

// Watch registers f to be called before each step of a write that can block on the disk, such as an
// fsync. Call it before the first write.
func (l *Log) Watch(f func()) { l.step = func(string) error { f(); return nil } }

// Guard registers check to be called before the log opens, creates, renames or removes a file by
// its path. If check returns an error, that operation fails. Call Guard before the first write.
func (l *Log) Guard(check func() error) { l.guard = check }

func (l *Log) checkDir() error {
	if l.guard == nil {
		return nil
	}
	return l.guard()
}

// Create creates an empty log with the given owner in dir, which must not exist. It is atomic:
// after a crash, dir is either complete or absent.
func Create(dir string, owner Owner) error { return create(dir, owner, firstSize, nil) }

func create(dir string, owner Owner, size int64, at step) error {
	building := filepath.Clean(dir) + temporary
	if err := os.RemoveAll(building); err != nil {
		return err
	}
	if err := os.Mkdir(building, 0o700); err != nil {
		return err
	}
	first, err := createFirst(building, owner, size, at)
	if err != nil {
		return err
	}
	if err := first.close(); err != nil {
		return err
	}
	if err := at.do("publish"); err != nil {
		return err
	}
	if err := os.Rename(building, dir); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(filepath.Clean(dir)))
}

// createFirst creates the first segment of a log.
func createFirst(dir string, owner Owner, size int64, at step) (*segment, error) {
	directory, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	defer directory.Close()
	file, err := createFile(filepath.Join(dir, spareName), size, at)
	if err != nil {
		return nil, err
	}
	return publishSegment(file, directory, segment{number: 1, firstWrite: 1, size: size}, owner, at)
}

// IsMonotonic implements raft.MonotonicLogStore. Indexes must be contiguous, so Raft empties the
// log when it installs a snapshot.
func (l *Log) IsMonotonic() bool { return true }

// FirstIndex returns the index of the first entry, or 0 if the log is empty.
func (l *Log) FirstIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if len(l.locations) == 0 {
		return 0, nil
	}
	return l.first, nil
}

// LastIndex returns the index of the last entry, or 0 if the log is empty.
func (l *Log) LastIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.lastLocked(), nil
}

func (l *Log) lastLocked() uint64 {
	if len(l.locations) == 0 {
		return 0
	}
	return l.first + uint64(len(l.locations)) - 1
}

// GetLog reads an entry and verifies its checksum. It returns raft.ErrLogNotFound if the log has no
// entry with that index.
func (l *Log) GetLog(index uint64, entry *raft.Log) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if l.closed {
		return errClosed
	}
	if index < l.first || index > l.lastLocked() {
		return raft.ErrLogNotFound
	}
	p := l.locations[index-l.first]
	data := make([]byte, recordSize(int(p.size)))
	if err := l.readAt(p.segment, data, int64(p.offset)); err != nil {
		return fmt.Errorf("entry %d: %w", index, err)
	}
	h, payload, err := readRecord(data, p.segment.seed, int64(p.offset))
	if err != nil || h.index != index {
		return damagedf("entry %d in %s at offset %d failed verification", index, segmentName(p.segment.number), p.offset)
	}
	h.fillEntry(entry, payload)
	return nil
}

// readAt reads from a segment. Only one segment other than the tail is open at a time, so the
// number of file descriptors does not grow with the log.
func (l *Log) readAt(s *segment, data []byte, at int64) error {
	if l.readOnly || s != l.segments[len(l.segments)-1] {
		l.openMu.Lock()
		defer l.openMu.Unlock()
		if err := l.keepOpen(s); err != nil {
			return err
		}
	}
	_, err := s.file.ReadAt(data, at)
	return err
}

// keepOpen opens s and closes the previously opened segment. If s is nil, it only closes.
func (l *Log) keepOpen(s *segment) (err error) {
	if s == l.opened {
		return nil
	}
	if s != nil && s.file == nil {
		if err := l.checkDir(); err != nil {
			return err
		}
		if err := s.open(l.dir, os.O_RDONLY); err != nil {
			return err
		}
	}
	if l.opened != nil {
		err = l.opened.close()
	}
	l.opened = s
	return err
}

// DeleteRange deletes the entries from low to high inclusive, which must be a prefix, a suffix or
// the whole log. A deleted suffix might reappear after a crash unless entries were appended since.
// Only the appending goroutine may delete a suffix, and it must call MakeRoom first.
//
// Deleting the whole log removes no segment; the next deletion of a prefix does. Otherwise only the
// last segment's entries would reappear, with a gap before them.
func (l *Log) DeleteRange(low, high uint64) error {
	dead, err := l.deleteInMemory(low, high)
	if err != nil {
		return err
	}
	for _, number := range dead { // oldest first, so that a crash leaves no gap
		if err := l.checkDir(); err != nil {
			return err
		}
		if err := unlink(l.dir, number); err != nil {
			return err
		}
	}
	return nil
}

// deleteInMemory removes entries from the in-memory index. It closes the segments that no longer
// have live entries, and returns their numbers.
func (l *Log) deleteInMemory(low, high uint64) (dead []uint64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	last := l.lastLocked()
	switch {
	case l.closed:
		return nil, errClosed
	case low > high || len(l.locations) == 0 || high < l.first || low > last:
		return nil, nil
	case low <= l.first:
		gone := min(high, last) - l.first + 1
		l.locations, l.first = l.locations[gone:], l.first+gone
	case high >= last:
		l.locations = l.locations[:low-l.first]
	default:
		return nil, fmt.Errorf("entries %d to %d are neither a prefix nor a suffix of the log (%d to %d)",
			low, high, l.first, last)
	}
	used := l.segments[0]
	if len(l.locations) > 0 {
		used = l.locations[0].segment
	}
	dead, l.stale = l.stale, nil
	for l.segments[0] != used {
		dead = append(dead, l.segments[0].number)
		if l.segments[0] == l.opened {
			err = l.keepOpen(nil)
		}
		l.segments = l.segments[1:]
	}
	return dead, err
}

// Close closes the files. It must not be called during an append.
func (l *Log) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil
	}
	l.closed = true
	return l.closeFiles()
}

func (l *Log) closeFiles() (err error) {
	for _, s := range l.segments {
		err = errors.Join(err, s.close())
	}
	if l.spare != nil {
		err = errors.Join(err, l.spare.Close())
		if l.checkDir() == nil { // otherwise it stays, as after a crash
			err = errors.Join(err, os.Remove(filepath.Join(l.dir, spareName)))
		}
	}
	return errors.Join(err, l.directory.Close())
}
